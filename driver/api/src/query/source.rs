//! What a query may read, and the source of a running driver.

use std::sync::Arc;

use checkpoint::{etcd::Cluster, local::paths::StatePaths};
use driver_controller::{backend::Providers, clock::Clock, snapshot::published::Snapshot};
use driver_mailbox::{
    drivers::read_etcd, handle::Handle, reading::Reading, usage::sampler::RECENT,
};
use driver_protocol::{Drivers, Refusal, UsageView};
use executor_secret::Secrets;
use reconciler_core::{effect::OwnedLease, id::Uuid, time::Timestamp};

/// A run that can be read: through its driver, or from its journal if it has none.
pub trait Source: Sync {
    type Error: From<Refusal> + Send;

    fn paths(&self) -> &StatePaths;

    fn uuid(&self) -> Uuid;

    fn now(&self) -> Timestamp;

    /// The driver, for state that exists only while one runs.
    fn driver(&self) -> Option<&Handle>;

    /// The state of the run. A query reads it once, so that its answer is consistent.
    fn read(&self, inspect: Inspect) -> impl Future<Output = Result<Reading, Self::Error>> + Send;

    /// The state of the run with all its providers, for a query that calls them itself.
    fn providers(
        &self,
    ) -> impl Future<Output = Result<(Arc<Snapshot>, Providers), Self::Error>> + Send;

    /// The values to redact. They are complete once [`Self::providers`] has returned.
    fn secrets(&self) -> &Secrets;

    /// Measures the nodes.
    fn usage(&self) -> impl Future<Output = Result<UsageView, Self::Error>> + Send;

    /// The drivers of a run in etcd, or `None` for another run.
    fn drivers(&self) -> impl Future<Output = Result<Option<Drivers>, Refusal>> + Send;

    /// The cluster of a run in etcd.
    fn cluster(&self) -> Option<&Cluster> {
        self.driver()?.reach().cluster.as_ref()
    }

    /// When an orphan was first reported, if that was before the snapshot knew it.
    fn first_reported(&self, _orphan: &OwnedLease) -> Option<Timestamp> {
        None
    }
}

/// What to inspect before a run without a driver is read. A driver keeps all of it current.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Inspect {
    /// The journal is enough.
    Nothing,
    /// The nodes of providers that are cheap to ask.
    Nodes,
    /// The services, and the volumes and networks of providers that are cheap to ask.
    Resources,
    NodesAndResources,
    /// The hosts that the file declares.
    Hosts,
    /// The listing of every provider.
    Orphans,
}

/// A driver in this process.
pub(crate) struct Live<'a> {
    pub(crate) handle: &'a Handle,
    pub(crate) clock: &'a Clock,
}

impl Source for Live<'_> {
    type Error = Refusal;

    fn paths(&self) -> &StatePaths {
        &self.handle.reach().paths
    }

    fn uuid(&self) -> Uuid {
        self.handle.published().borrow().shape().uuid
    }

    fn now(&self) -> Timestamp {
        (self.clock)()
    }

    fn driver(&self) -> Option<&Handle> {
        Some(self.handle)
    }

    async fn read(&self, _inspect: Inspect) -> Result<Reading, Refusal> {
        Ok(Reading::of(Arc::clone(&self.handle.published().borrow())))
    }

    async fn providers(&self) -> Result<(Arc<Snapshot>, Providers), Refusal> {
        Ok((self.handle.current().await?, self.handle.reach().access.providers()))
    }

    fn secrets(&self) -> &Secrets {
        &self.handle.reach().secrets
    }

    async fn usage(&self) -> Result<UsageView, Refusal> {
        Ok(self.handle.usage(RECENT).await)
    }

    async fn drivers(&self) -> Result<Option<Drivers>, Refusal> {
        let Some(cluster) = &self.handle.reach().cluster else { return Ok(None) };
        read_etcd(cluster, Cluster::drivers).await.map(Some)
    }
}
