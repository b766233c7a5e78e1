//! Checks and confirms the backends of providers. Neither needs the run lock.

use driver_controller::{
    backend::{ConfirmedBackend, check_declared, confirm_provider},
    options::Options,
};
use driver_event_loop::providers::{build_providers, build_to_confirm};
use driver_protocol::released;
use reconciler_core::id::ProviderName;

use super::offline::{Offline, OfflineError};

impl Offline {
    /// Checks that every provider with leases is declared and still points to their backend.
    ///
    /// An unreachable backend passes, because a driver trusts no response from it until it has
    /// identified itself. While a driver runs, only providers whose options changed are checked,
    /// because the driver has its own environment.
    ///
    /// # Errors
    /// Refuses with [`RefusalKind::Forbidden`](driver_protocol::RefusalKind::Forbidden) and a hint.
    pub async fn check_backends(&self, options: &Options) -> Result<(), released::Refusal> {
        check_declared(options, self.holdings())?;
        // A provider that cannot be built is reported when it is used.
        let Ok((_, mut backends)) = build_providers(options, self.holdings(), false) else {
            return Ok(());
        };
        if Self::is_driven(&options.paths).unwrap_or(false) {
            backends.keep_changed();
        }
        backends.refresh().await;
        backends.refusal().map_or(Ok(()), |refusal| Err(refusal.into()))
    }

    /// Checks that no other journal holds the run on hosts that this one has not used yet.
    #[doc(hidden)]
    pub async fn check_hosts(&self, options: &Options) -> Result<(), released::Refusal> {
        let Ok((_, backends)) = build_providers(options, self.holdings(), false) else {
            return Ok(());
        };
        backends.ask_new_hosts(options.uuid, self.holdings()).await;
        backends.refusal().map_or(Ok(()), |refusal| Err(refusal.into()))
    }

    /// Records that the backend which `provider` now points to is the one on which its leases were
    /// made.
    ///
    /// From then on a "not found" from that backend counts as proof that a node is gone.
    ///
    /// # Errors
    /// Unless `force` is set, refuses a backend that has none of the leases or cannot be reached.
    /// With it, a backend that cannot be reached counts as empty until one answers.
    pub async fn confirm_backend(
        &self,
        options: &Options,
        provider: &ProviderName,
        force: bool,
    ) -> Result<ConfirmedBackend, OfflineError> {
        self.expect_secrets(&options.secrets);
        let providers = build_to_confirm(options, provider, force)?;
        Ok(confirm_provider(options, providers, self.holdings(), provider, force).await?)
    }
}
