//! Confirms that a provider's current backend is the one on which its leases were made.

use std::time::Instant;

use driver_protocol::{Refusal, RefusalKind, refusal::refuse};
use reconciler_core::{id::ProviderName, redact::Redacted};
use serde::Serialize;

use super::{
    guard::{Guard, force_hint},
    held,
    set::{Holdings, Providers, guard_of},
};
use crate::options::Options;

/// The result of `Offline::confirm_backend`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct ConfirmedBackend {
    /// The provider.
    pub provider: ProviderName,
    /// Describes the backend that it points to.
    pub backend: String,
    /// The provider generation.
    pub generation: u64,
    /// False if it already pointed to the backend of its leases.
    pub changed: bool,
}

/// Identifies the present backend and counts the leases that it has.
async fn count_leases(guard: &Guard, options: &Options) -> Result<usize, Redacted> {
    let began = Instant::now();
    let listing = guard.provider.list_owned(options.uuid).await;
    guard.seek_proof(&listing).await;
    let count = guard.count_leases(&listing).await?;
    if !guard.note_reported(began) {
        guard.identify(began).await?;
    }
    Ok(count)
}

/// Accepts the hosts that another journal holds, or else those that have become other machines.
/// Describes them if there are any.
async fn confirm_sites(
    guard: &Guard,
    options: &Options,
    force: bool,
) -> Result<Option<String>, Refusal> {
    if guard.provider.backend().is_some() {
        return Ok(None);
    }
    if let Some(sites) = guard.provider.sites() {
        sites.connect_all(options.uuid).await;
    }
    guard.provider.list_owned(options.uuid).await;
    let freed = held::free(&guard.name, guard.provider.as_ref(), force).await?;
    if !freed.is_empty() {
        return Ok(Some(format!("{}, which no other journal holds any more", freed.join(", "))));
    }
    let changed = guard.provider.confirm_sites(force).map_err(|error| {
        refuse(RefusalKind::Journal, format!("cannot record the hosts: {error}"))
    })?;
    let (name, hosts) = (&guard.name, changed.join(", "));
    if changed.is_empty() || force {
        return Ok((!changed.is_empty()).then(|| format!("the new {hosts}")));
    }
    let message =
        format!("provider `{name}` had nodes on {hosts}, which has no record of them now");
    Err(Refusal { hint: Some(force_hint(name)), ..refuse(RefusalKind::Forbidden, message) })
}

/// Refuses a backend that does not answer, or with `force` records that it is gone.
fn unreachable(guard: &Guard, why: &str, force: bool) -> Result<ConfirmedBackend, Refusal> {
    let (provider, may_be_gone) = (guard.name.clone(), guard.provider.backend().is_some());
    if !(force && may_be_gone) {
        let hint = may_be_gone.then(|| {
            format!(
                "only if its backend is gone for good, forget its nodes and volumes with \
                 `levelhead provider confirm {provider} --force`"
            )
        });
        let message = format!("cannot reach provider `{provider}`: {why}");
        return Err(Refusal { hint, ..refuse(RefusalKind::Unavailable, message) });
    }
    let generation = guard.confirm_gone().map_err(|error| {
        refuse(RefusalKind::Journal, format!("cannot record the backend: {error}"))
    })?;
    let backend = "no backend until one answers".to_owned();
    Ok(ConfirmedBackend { provider, backend, generation, changed: true })
}

/// Records that `provider` now points to the backend of its leases and resources.
pub async fn confirm_provider(
    options: &Options,
    mut providers: Providers,
    holdings: Holdings<'_>,
    provider: &ProviderName,
    force: bool,
) -> Result<ConfirmedBackend, Refusal> {
    let Some(found) = providers.remove_entry(provider) else {
        let known: Vec<_> = providers.keys().map(ProviderName::as_str).collect();
        let hint = Some(format!("the providers are: {}", known.join(", ")));
        let message = format!("there is no provider `{provider}`");
        return Err(Refusal { hint, ..refuse(RefusalKind::Invalid, message) });
    };
    let guard = guard_of(options, found, holdings, true);
    if let Some(backend) = confirm_sites(&guard, options, force).await? {
        let generation = guard.binding().wanted_record().generation;
        let provider = provider.clone();
        return Ok(ConfirmedBackend { provider, backend, generation, changed: true });
    }
    if let (Err(elsewhere), false) = (guard.check_machine(), force) {
        let hint = Some(format!(
            "only if that machine is gone for good, forget its nodes and volumes with \
             `levelhead provider confirm {provider} --force`"
        ));
        let message = guard.reason(&elsewhere).to_string();
        return Err(Refusal { hint, ..refuse(RefusalKind::Forbidden, message) });
    }
    let count = match count_leases(&guard, options).await {
        Ok(count) => count,
        Err(why) => return unreachable(&guard, &options.secrets.cleaned(why.as_str()), force),
    };
    let changed = guard.was_gone() || guard.check().is_err();
    let backend = guard.binding().current.to_string();
    if changed && count == 0 && !force {
        let leases = guard.binding().holdings();
        let message = format!(
            "provider `{provider}` has {leases}, and {backend} has none of them, so it looks like \
             another backend"
        );
        let hint = Some(force_hint(provider));
        return Err(Refusal { hint, ..refuse(RefusalKind::Forbidden, message) });
    }
    let generation = if changed {
        guard.confirm().map_err(|error| {
            refuse(RefusalKind::Journal, format!("cannot record the backend: {error}"))
        })?
    } else {
        guard.binding().wanted_record().generation
    };
    Ok(ConfirmedBackend { provider: provider.clone(), backend, generation, changed })
}
