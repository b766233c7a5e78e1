//! Reads the state of the hosts, with or without a driver.

use std::{collections::BTreeSet, sync::Arc};

use driver_api::CallError;
use driver_controller::{hosts::declared, options::Options, snapshot::published::Snapshot};
use driver_protocol::HostView;
use reconciler_core::desired::ClusterShape;

use super::{
    connection::DriverClient,
    offline::{Offline, OfflineError},
    offline_inspect,
};

impl DriverClient {
    /// Returns the hosts of the run's providers.
    ///
    /// # Errors
    /// Fails if the driver does not respond, or is of release 0.1.
    pub async fn hosts(&self) -> Result<Vec<HostView>, CallError> {
        match self {
            Self::Embedded(handle) => Ok(Arc::clone(&handle.published().borrow()).hosts()),
            Self::Attached(client) => client.hosts().await,
        }
    }
}

impl Offline {
    /// Connects to the hosts that `file` declares, and returns their state. Takes no lock.
    ///
    /// # Errors
    /// Fails if a provider cannot be built.
    pub async fn hosts(
        &self,
        options: &Options,
        file: &ClusterShape,
    ) -> Result<Vec<HostView>, OfflineError> {
        let (mut providers, mut state) = self.checked_controller(options, false)?;
        let with_hosts: BTreeSet<_> = declared(file).map(|(provider, _)| provider).collect();
        providers.retain(|name, _| with_hosts.contains(name));
        offline_inspect::list(&mut state, options, &providers).await;
        let shape = Arc::new(file.with_live_edits_of(state.shape()));
        Ok(Snapshot { shape, ..self.publish(state, (options.clock)()) }.hosts())
    }
}
