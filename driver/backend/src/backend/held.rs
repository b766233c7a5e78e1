//! Refuses changes while a driver with another journal holds the run on a provider's hosts.

use driver_protocol::{Refusal, RefusalKind, refusal::refuse};
use executor_plugin::Provider;
use reconciler_core::id::ProviderName;

/// The refusal for the hosts that the last listing found held.
pub(super) fn refusal(name: &ProviderName, provider: &dyn Provider) -> Option<Refusal> {
    let mut held = provider.sites()?.held().into_values();
    let first = held.next()?;
    let message = match held.len() {
        0 => first.to_string(),
        1 => format!("{first}; one more host is held"),
        more => format!("{first}; {more} more hosts are held"),
    };
    let hint = Some(format!(
        "run the command there, or restore a backup of that journal here; only if it is lost for \
         good, run `levelhead provider confirm {name} --force`"
    ));
    Some(Refusal { hint, ..refuse(RefusalKind::Forbidden, message) })
}

/// Refuses hosts that are held, or with `force` frees them. Returns their names.
pub(super) async fn free(
    name: &ProviderName,
    provider: &dyn Provider,
    force: bool,
) -> Result<Vec<String>, Refusal> {
    let Some(sites) = provider.sites() else { return Ok(Vec::new()) };
    if let Some(refusal) = refusal(name, provider).filter(|_| !force) {
        return Err(refusal);
    }
    let hosts = sites.held().into_keys().collect();
    let freed = sites.free_held().await;
    freed.map(|()| hosts).map_err(|why| refuse(RefusalKind::Unavailable, why.to_string()))
}
