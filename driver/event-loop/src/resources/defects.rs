//! Asks a cluster which of the run's resources exist, but do not work.

use executor_plugin::{Defect, Provider};
use reconciler_core::run_record::{Support, SupportKind};

/// `None` if that is unknown. A provider that is no cluster has none.
pub async fn of(provider: &dyn Provider) -> Option<Vec<Support>> {
    let Some(services) = provider.abilities().services else { return Some(Vec::new()) };

    let mut found = Vec::new();
    for Defect { id, why } in services.defects().await? {
        found.push(Support { kind: SupportKind::Resource { id }, host: None, trouble: Some(why) });
    }
    Some(found)
}

pub const fn is_defect(support: &Support) -> bool {
    matches!(support.kind, SupportKind::Resource { .. })
}
