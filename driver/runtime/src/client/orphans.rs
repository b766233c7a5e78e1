//! Lists the orphans of a run, with or without a driver.

use std::sync::Arc;

use driver_api::CallError;
use driver_controller::{clock::system_clock, options::Options, snapshot::published::Snapshot};
use driver_protocol::OrphansView;
use reconciler_core::observed::EventKind;

use super::{
    connection::DriverClient,
    offline::{Offline, OfflineError},
    offline_inspect,
};

impl DriverClient {
    /// Returns the orphans that the driver's last listings showed.
    ///
    /// # Errors
    /// Fails if the driver does not respond, or is of release 0.1.
    pub async fn orphans(&self) -> Result<OrphansView, CallError> {
        match self {
            Self::Embedded(handle) => {
                let latest = Arc::clone(&handle.published().borrow());
                Ok(latest.orphan_details(system_clock()(), |_| None))
            }
            Self::Attached(client) => client.orphans().await,
        }
    }
}

impl Offline {
    /// Lists every provider, and returns the orphans. Takes no lock and writes nothing.
    ///
    /// # Errors
    /// Fails if a provider cannot be built.
    pub async fn orphans(&self, options: &Options) -> Result<OrphansView, OfflineError> {
        let (mut providers, mut state) = self.checked_controller(options, true)?;
        let unused = state.providers().standby().filter(|name| !self.holdings().uses(name));
        providers.retain(|name, _| Some(name) != unused);
        offline_inspect::list(&mut state, options, &providers).await;
        let now = (options.clock)();
        Ok(Snapshot::unattended(&state, now).orphan_details(now, |owned| {
            let (slot, lease) = (owned.slot.to_string(), owned.lease.id.as_str());
            let reports = self.recovered.events.iter().filter(|event| {
                event.kind == EventKind::ORPHAN
                    && event.subject == slot
                    && event.text.as_str().contains(lease)
            });
            reports.map(|event| event.at).min()
        }))
    }
}
