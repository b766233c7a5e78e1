//! Reads the usage of nodes and the metrics of a run, with or without a driver.

use std::sync::Arc;

use driver_api::{
    CallError, render_metrics,
    usage::sampler::{RECENT, UsageSampler},
};
use driver_controller::{clock::system_clock, options::Options};
use driver_protocol::UsageView;
use executor_plugin::AccessError;
use reconciler_core::observed::NodeRecord;

use super::{connection::DriverClient, offline::Offline};

impl DriverClient {
    /// Returns the CPU, memory, restarts and uptime of every node and group.
    ///
    /// The first call after a pause takes half a second, because a CPU rate needs two readings.
    ///
    /// # Errors
    /// Fails if the driver does not respond, or is of release 0.1.
    pub async fn usage(&self) -> Result<UsageView, CallError> {
        match self {
            Self::Embedded(handle) => Ok(handle.usage(RECENT).await),
            Self::Attached(client) => client.usage().await,
        }
    }

    /// Returns the text of `GET /metrics`.
    ///
    /// # Errors
    /// Fails if the driver does not respond.
    pub async fn metrics(&self) -> Result<String, CallError> {
        match self {
            Self::Embedded(handle) => {
                let usage = handle.usage(RECENT).await.groups;
                let snapshot = Arc::clone(&handle.published().borrow());
                Ok(render_metrics(snapshot, usage, Arc::default(), system_clock()()))
            }
            Self::Attached(client) => client.get_text("/metrics").await,
        }
    }
}

impl Offline {
    /// Like [`DriverClient::metrics`], from the journal and a quick inspection. The counters of a
    /// driver's own work are zero.
    pub async fn metrics(&self, options: &Options) -> String {
        let usage = self.usage(options, &UsageSampler::default()).await.groups;
        let snapshot = Arc::new(self.inspect(options).await.published);
        render_metrics(snapshot, usage, Arc::default(), (options.clock)())
    }

    /// Measures the nodes of providers that are cheap to ask. Takes no lock and writes nothing.
    pub async fn usage(&self, options: &Options, sampler: &UsageSampler) -> UsageView {
        let attempts = self.records().iter().flat_map(NodeRecord::attempts);
        let (providers, state) = self.with_cheap(options, attempts.map(|it| &it.spec.provider));
        let snapshot = self.publish(state, (options.clock)());
        let missing = || AccessError::failed("the provider is not queried without a driver");
        let providers = |name: &_| providers.get(name).cloned().ok_or_else(missing);
        sampler.view(&snapshot, &providers, RECENT, || (options.clock)()).await
    }
}
