//! Checks and confirms backends for a command. Neither needs the run's lock.

use std::time::Instant;

use reconciler_core::{id::ProviderName, redact::Redacted};
use serde::Serialize;

use super::{
    guard::{Guard, force_hint, leases},
    set::{check_declared, guard_of},
};
use crate::{
    client::offline::{Offline, OfflineError},
    start::{Options, build_providers, build_unguarded},
    view::{Refusal, RefusalKind, refusal::refuse},
};

/// The result of [`Offline::confirm_backend`].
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

impl Offline {
    /// Checks that every provider with leases is declared and still points to their backend.
    ///
    /// A backend that cannot be reached passes: a driver believes nothing from it until it has identified itself. While
    /// a driver runs, only providers whose options changed are checked, because the driver has its own environment.
    ///
    /// # Errors
    /// Refuses with [`RefusalKind::Forbidden`] and a hint.
    pub async fn check_backends(&self, options: &Options) -> Result<(), Refusal> {
        check_declared(options, self.records())?;
        // Whoever uses a provider that cannot be built reports that.
        let Ok((_, mut backends)) = build_providers(options, self.records(), false) else {
            return Ok(());
        };
        if Self::is_driven(&options.paths).unwrap_or(false) {
            backends.keep_changed();
        }
        backends.refresh().await;
        backends.refusal().map_or(Ok(()), Err)
    }

    /// Records that the backend which `provider` now points to is the one on which its leases were made.
    ///
    /// From then on a "not found" from that backend counts as proof that a node is gone.
    ///
    /// # Errors
    /// Fails if the backend cannot be reached. Unless `force` is set, refuses a backend that has none of the leases.
    pub async fn confirm_backend(
        &self,
        options: &Options,
        provider: &ProviderName,
        force: bool,
    ) -> Result<ConfirmedBackend, OfflineError> {
        self.expect_secrets(&options.secrets);
        let mut providers = build_unguarded(options)?;
        let Some(found) = providers.remove_entry(provider) else {
            let known: Vec<_> = providers.keys().map(ProviderName::as_str).collect();
            let hint = Some(format!("the providers are: {}", known.join(", ")));
            let message = format!("there is no provider `{provider}`");
            return Err(Refusal { hint, ..refuse(RefusalKind::Invalid, message) }.into());
        };
        let guard = guard_of(options, found, self.records(), true);
        let count = count_leases(&guard, options).await.map_err(|why| {
            let why = options.secrets.cleaned(why.as_str());
            refuse(RefusalKind::Unavailable, format!("cannot reach provider `{provider}`: {why}"))
        })?;
        let (changed, backend) = (guard.check().is_err(), guard.binding().current.to_string());
        if changed && count == 0 && !force {
            let leases = leases(guard.binding().held().len());
            let message = format!(
                "provider `{provider}` has {leases}, and {backend} has none of them, so it looks like another backend"
            );
            let hint = Some(force_hint(provider));
            return Err(Refusal { hint, ..refuse(RefusalKind::Forbidden, message) }.into());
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
