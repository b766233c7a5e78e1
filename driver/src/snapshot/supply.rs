//! The latest supply-chain verdicts of a driver.

use reconciler_core::{
    drift::{DriftKind, Repair, Severity},
    supply::ImageVerdict,
};

use super::published::Snapshot;
use crate::view::DriftView;

impl Snapshot {
    /// The driver's last verdict on each image that is wanted. Empty without a driver or a policy.
    pub fn supply(&self) -> Vec<ImageVerdict> {
        let is_wanted = |verdict: &&ImageVerdict| {
            let group = self.shape.group(&verdict.group).filter(|_| self.shape.supply().is_on());
            group.is_some_and(|group| group.count > 0 && group.revision == verdict.revision)
        };
        self.verdicts.iter().filter(is_wanted).cloned().collect()
    }

    /// A warning for each image that failed its last check.
    pub(crate) fn supply_drift(&self) -> impl Iterator<Item = DriftView> + use<> {
        self.supply().into_iter().filter(|verdict| !verdict.is_allowed()).map(|verdict| DriftView {
            subject: verdict.group.to_string(),
            kind: DriftKind::Image,
            severity: Severity::Warning,
            repair: Repair::Person,
            expected: "an allowed image".to_owned(),
            found: "a refused one at the last check".to_owned(),
            reason: verdict.summary(),
            detail: format!("desired=allowed;observed=refused {}", verdict.name()),
            way_out: None,
        })
    }
}
