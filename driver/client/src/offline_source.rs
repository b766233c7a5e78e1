//! Answers queries about a run that has no driver here. It takes no lock and writes nothing.

use std::{
    collections::BTreeSet,
    sync::{Arc, OnceLock},
};

use checkpoint::{etcd::Cluster, local::paths::StatePaths, model::event::EventData};
use driver_api::query::{Inspect, Source};
use driver_controller::{backend::Providers, options::Options, snapshot::published::Snapshot};
use driver_event_loop::journal_pause::Outage;
use driver_mailbox::{handle::Handle, reading::Reading, usage::sampler::UsageSampler};
use driver_planner::hosts::declared;
use driver_protocol::{Drivers, Refusal, RefusalKind, UsageView, legacy, refusal::refuse};
use executor_secret::Secrets;
use executor_util::task::spawn_blocking;
use reconciler_core::{
    desired::ClusterShape, effect::OwnedLease, id::Uuid, time::Timestamp, tree::CollectTree as _,
};
use tokio::sync::OnceCell;

use super::{
    offline::{Offline, OfflineError},
    offline_inspect,
};

/// The source of one query. It reads the journal and etcd at most once, and only if asked.
pub struct OfflineSource<'a> {
    options: &'a Options,
    /// The config file. Without it, the hosts are those of the journal.
    pub file: Option<&'a ClusterShape>,
    /// Set if the journal is in etcd, so that a driver on another machine may lead.
    pub cluster: Option<Cluster>,
    /// Keeps readings from one query to the next.
    pub sampler: Arc<UsageSampler>,
    /// The journal, if the caller has already read it.
    given: Option<&'a Offline>,
    opened: OnceLock<Offline>,
    drivers: OnceCell<Result<Drivers, Refusal>>,
}

impl<'a> OfflineSource<'a> {
    pub fn new(options: &'a Options) -> Self {
        Self {
            options,
            file: None,
            cluster: None,
            sampler: Arc::default(),
            given: None,
            opened: OnceLock::new(),
            drivers: OnceCell::new(),
        }
    }

    pub(super) fn of(journal: &'a Offline, options: &'a Options) -> Self {
        Self { given: Some(journal), ..Self::new(options) }
    }

    fn journal(&self) -> Result<&Offline, OfflineError> {
        if let Some(journal) = self.given.or(self.opened.get()) {
            return Ok(journal);
        }
        let journal = Offline::open(&self.options.paths)?;
        Ok(self.opened.get_or_init(|| journal))
    }

    /// The nodes as a leader elsewhere has journaled them, or else after an inspection.
    async fn nodes(&self, with_resources: bool) -> Result<Reading, OfflineError> {
        let drivers = self.drivers().await.unwrap_or_default();
        let (journal, Options { run, uuid, .. }) = (self.journal()?, self.options);
        if let Some(leader) = drivers.and_then(|drivers| drivers.leader) {
            let snapshot = journal.led_by(&leader, run, *uuid, self.now());
            return Ok(Reading { is_led_elsewhere: true, ..Reading::of(snapshot) });
        }
        let inspected = journal.inspect_nodes(self.options, with_resources).await;
        let (mut snapshot, dir) = (inspected.published, self.options.paths.dir());
        if checkpoint::local::is_disk_full(dir) {
            snapshot.store_warning = Some(Arc::new(Outage::full_disk(dir).warning()));
        }
        Ok(Reading { stale: inspected.stale, ..Reading::of(snapshot) })
    }

    /// Connects to the declared hosts.
    async fn hosts(&self) -> Result<Snapshot, OfflineError> {
        let journal = self.journal()?;
        let (mut providers, mut state) = journal.checked_controller(self.options, false)?;
        let live = Arc::clone(state.shape());
        let file = self.file.unwrap_or(&live);
        let with_hosts: BTreeSet<_> = declared(file).map(|(provider, _)| provider).collect_tree();
        providers.retain(|name, _| with_hosts.contains(name));
        offline_inspect::list(&mut state, self.options, &providers).await;
        let mut snapshot = journal.publish(state, self.now());
        snapshot.shape = Arc::new(file.with_live_edits_of(&live));
        Ok(snapshot)
    }

    /// Lists every provider that may have orphans.
    async fn listed(&self) -> Result<Snapshot, OfflineError> {
        let journal = self.journal()?;
        let (mut providers, mut state) = journal.checked_controller(self.options, true)?;
        let unused = state.providers().standby().filter(|name| !journal.holdings().uses(name));
        providers.retain(|name, _| Some(name) != unused);
        offline_inspect::list(&mut state, self.options, &providers).await;
        Ok(Snapshot::unattended(&state, self.now()))
    }
}

impl Source for OfflineSource<'_> {
    type Error = OfflineError;

    fn paths(&self) -> &StatePaths {
        &self.options.paths
    }

    fn uuid(&self) -> Uuid {
        self.options.uuid
    }

    fn now(&self) -> Timestamp {
        (self.options.clock)()
    }

    fn driver(&self) -> Option<&Handle> {
        None
    }

    async fn read(&self, inspect: Inspect) -> Result<Reading, OfflineError> {
        let Options { run, uuid, .. } = self.options;
        Ok(Reading::of(match inspect {
            Inspect::Nodes | Inspect::NodesAndResources => {
                return Box::pin(self.nodes(inspect == Inspect::NodesAndResources)).await;
            }
            Inspect::Nothing => self.journal()?.published(run, *uuid, self.now()),
            Inspect::Resources => Box::pin(self.journal()?.inspect_resources(self.options)).await,
            Inspect::Hosts => Box::pin(self.hosts()).await?,
            Inspect::Orphans => Box::pin(self.listed()).await?,
        }))
    }

    async fn providers(&self) -> Result<(Arc<Snapshot>, Providers), OfflineError> {
        let journal = self.journal()?;
        let (providers, state) = journal.checked_controller(self.options, false)?;
        Ok((Arc::new(journal.publish(state, self.now())), providers))
    }

    fn secrets(&self) -> &Secrets {
        &self.options.secrets
    }

    async fn usage(&self) -> Result<UsageView, OfflineError> {
        Ok(Box::pin(self.journal()?.usage(self.options, &self.sampler)).await)
    }

    async fn drivers(&self) -> Result<Option<Drivers>, Refusal> {
        let Some(cluster) = self.cluster.clone() else { return Ok(None) };
        let read = async {
            let read = spawn_blocking(move || cluster.drivers()).await;
            let unknown = |why: String| refuse(RefusalKind::Unavailable, why);
            let drivers = read.map_err(|error| unknown(error.to_string()))?;
            drivers.map_err(|error| unknown(error.to_string()))
        };
        self.drivers.get_or_init(|| read).await.clone().map(Some)
    }

    fn cluster(&self) -> Option<&Cluster> {
        self.cluster.as_ref()
    }

    fn first_reported(&self, owned: &OwnedLease) -> Option<Timestamp> {
        let (slot, lease) = (owned.slot.to_string(), owned.lease.id.as_str());
        let Offline { recovered, event_details, .. } = self.journal().ok()?;
        let events = recovered.events.iter().filter(|event| event.subject == slot);
        let reports = events.filter(|event| {
            let data = legacy::event_data(event_details, event);
            matches!(data, Some(EventData::Orphan { lease: reported, .. }) if reported == lease)
        });
        reports.map(|event| event.at).min()
    }
}
