//! The public reads of a run without a driver. Nothing here takes a lock or writes.

use checkpoint::{
    etcd::Member,
    local::paths::StatePaths,
    read_journal,
    store::{OpenError, ReadStore},
};
use driver_api::query::{Answer as _, events};
use driver_controller::{
    clock::system_clock,
    options::Options,
    past::cursor::Cursor,
    snapshot::{cost::cost_view, maintenance::maintenance_view, published::Snapshot},
};
use driver_mailbox::usage::sampler::{RECENT, UsageSampler};
use driver_protocol::{
    CostView, DriverView, EventsView, HostView, ImagesView, LimitsView, MaintenanceView,
    OrphansView, UsageView, query, released,
};
use executor_plugin::AccessError;
use reconciler_core::{
    desired::ClusterShape,
    id::{RunName, Uuid},
    image::ImageLease,
    observed::NodeRecord,
    time::Timestamp,
};

use super::{
    offline::{Offline, OfflineError},
    offline_source::OfflineSource,
};

impl Offline {
    /// Like [`DriverClient::cost`](crate::DriverClient::cost), from the journal. It reads no node
    /// records.
    ///
    /// # Errors
    /// Fails if the journal exists and cannot be read.
    pub fn cost(paths: &StatePaths) -> Result<Option<CostView>, OfflineError> {
        from_shape(paths, |reader, shape, now| Ok(cost_view(&reader.ledger()?, shape, false, now)))
    }

    /// Like [`DriverClient::limits`](crate::DriverClient::limits), from the journal.
    ///
    /// # Errors
    /// Fails if the journal exists and cannot be read.
    pub fn limits(paths: &StatePaths) -> Result<LimitsView, OfflineError> {
        from_shape(paths, |reader, shape, now| {
            Ok(LimitsView::of(shape, reader.ledger()?.restarts(), now))
        })
    }

    /// Like [`DriverClient::maintenance`](crate::DriverClient::maintenance), from the journal.
    ///
    /// # Errors
    /// Fails if the journal exists and cannot be read.
    pub fn maintenance(paths: &StatePaths) -> Result<Option<MaintenanceView>, OfflineError> {
        from_shape(paths, |_, shape, now| Ok(maintenance_view(shape, now)))
    }

    /// Connects to the hosts that `file` declares, and returns their state. Takes no lock.
    ///
    /// # Errors
    /// Fails if a provider cannot be built.
    pub async fn hosts(
        &self,
        options: &Options,
        file: &ClusterShape,
    ) -> Result<Vec<HostView>, OfflineError> {
        let mut source = OfflineSource::of(self, options);
        source.file = Some(file);
        query::Hosts.answer(&source).await
    }

    /// Lists every provider, and returns the orphans. Takes no lock and writes nothing.
    ///
    /// # Errors
    /// Fails if a provider cannot be built.
    pub async fn orphans(&self, options: &Options) -> Result<OrphansView, OfflineError> {
        query::Orphans.answer(&OfflineSource::of(self, options)).await
    }

    /// Like [`DriverClient::images`](crate::DriverClient::images). Takes no lock and writes
    /// nothing.
    ///
    /// # Errors
    /// Fails if a provider cannot be built.
    pub async fn images(&self, options: &Options) -> Result<ImagesView, OfflineError> {
        query::Images.answer(&OfflineSource::of(self, options)).await
    }

    /// Like [`DriverClient::image_leases`](crate::DriverClient::image_leases), from the journal.
    pub fn image_leases(&self, options: &Options) -> Vec<ImageLease> {
        self.published(&options.run, options.uuid, (options.clock)()).image_leases()
    }

    /// Like [`DriverClient::metrics`](crate::DriverClient::metrics), from the journal and a quick
    /// inspection. The counters of a driver's own work are zero.
    pub async fn metrics(&self, options: &Options) -> String {
        let text = query::Metrics.answer(&OfflineSource::of(self, options)).await;
        text.expect("only reading the journal can fail, and it has been read")
    }

    /// Measures the nodes of providers that are cheap to ask. Takes no lock and writes nothing.
    pub async fn usage(&self, options: &Options, sampler: &UsageSampler) -> UsageView {
        let attempts = self.records().iter().flat_map(NodeRecord::attempts);
        let in_use: Vec<_> = attempts.map(|attempt| &attempt.spec.provider).collect();
        let (providers, state) = self.with_cheap(options, in_use.into_iter());
        let snapshot = self.publish(state, (options.clock)());
        let missing = || AccessError::failed("the provider is not queried without a driver");
        let providers = |name: &_| providers.get(name).cloned().ok_or_else(missing);
        sampler.view(&snapshot, &providers, RECENT, || (options.clock)()).await
    }

    /// Returns the journaled state of a run that `leader` supervises from another machine.
    pub fn led_by(&self, leader: &Member, run: &RunName, uuid: Uuid, now: Timestamp) -> Snapshot {
        let since =
            self.recovered.previous_owner.as_ref().map_or(leader.since, |owner| owner.started);
        let (fence, version) = (self.recovered.fence, String::new());
        let driver = Some(DriverView { pid: leader.pid, since, fence, version });
        Snapshot { driver, observed: true, driving: true, ..self.published(run, uuid, now) }
    }
}

/// Builds a view from the journaled shape. A run without one has the default view.
fn from_shape<T: Default>(
    paths: &StatePaths,
    build: impl FnOnce(&dyn ReadStore, &ClusterShape, Timestamp) -> Result<T, OpenError>,
) -> Result<T, OfflineError> {
    let reader = match read_journal(paths.dir()) {
        Err(OpenError::Missing { .. }) => return Ok(T::default()),
        reader => reader?,
    };
    let Some(row) = reader.shape()? else { return Ok(T::default()) };
    Ok(build(&*reader, &row.shape, system_clock()())?)
}

/// Returns up to `limit` events of the run `run` after `cursor`, as `GET /v1/events` does.
///
/// The cursor is that of an earlier page, `start` for the oldest event that is kept, or `end` for
/// the events that are still to come.
///
/// # Errors
/// Fails if the cursor is not one of this run, or the journal exists and cannot be read.
pub fn events_after(
    paths: &StatePaths,
    run: Uuid,
    cursor: &str,
    limit: u32,
) -> Result<EventsView, released::Refusal> {
    Ok(events::page(paths, run, &Cursor::parse(cursor, run)?, limit)?)
}
