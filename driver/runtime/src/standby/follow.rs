//! The tasks of a standby: its API, and the loop that feeds its proxies from the journal.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use checkpoint::{
    etcd::{Cluster, EtcdError, Member},
    read_journal,
};
use driver_api::{Listen, serve_standby};
use driver_controller::clock::system_clock;
use driver_mailbox::drivers::read_etcd;
use executor_proxy::service::StandbyServices;
use executor_util::task::{SpawnBoxed as _, spawn_blocking};
use reconciler_core::{desired::ClusterShape, id::Fence, observed::ClusterState};
use tokio::{
    sync::watch,
    task::JoinSet,
    time::{Instant, sleep, timeout},
};

use super::drains;

/// How often the journal is read while the run has services. A drain waits for this.
const BUSY_PERIOD: Duration = Duration::from_millis(100);
/// How often it is read otherwise, and how often the leader is looked up.
const IDLE_PERIOD: Duration = Duration::from_millis(500);
/// How long the tasks may delay a takeover.
const STOP_TIMEOUT: Duration = Duration::from_secs(1);

type Version = Option<(u64, u64)>;
type State = (Fence, ClusterState, Arc<ClusterShape>);

/// The running tasks. Dropping this ends them.
pub(crate) struct Tasks {
    close: watch::Sender<bool>,
    graceful: JoinSet<()>,
    lookup: JoinSet<()>,
}

impl Tasks {
    pub(crate) fn spawn(
        cluster: &Cluster,
        services: StandbyServices,
        listen: Option<Listen>,
    ) -> Self {
        let (close, closed) = watch::channel(false);
        let (mut graceful, mut lookup) = (JoinSet::new(), JoinSet::new());
        if let Some(listen) = listen {
            let (found, leader) = watch::channel(None);
            lookup.spawn_boxed(look_up_leader(cluster.clone(), found));
            let served = serve_standby(listen, cluster.clone(), leader, closed.clone());
            graceful.spawn_boxed(async move {
                if let Err(error) = served.await {
                    tracing::error!(%error, "cannot serve the API");
                }
            });
        }
        let (cluster, mut services, mut closed) = (cluster.clone(), services, closed);
        graceful.spawn_boxed(async move {
            tokio::select! {
                () = follow(&cluster, &mut services) => {}
                _ = closed.changed() => {}
            }
            services.close().await;
        });
        Self { close, graceful, lookup }
    }

    pub(crate) async fn stop(mut self) {
        self.close.send_replace(true);
        let ended = async { while self.graceful.join_next().await.is_some() {} };
        drop(timeout(STOP_TIMEOUT, ended).await);
        self.graceful.shutdown().await;
        self.lookup.shutdown().await;
    }
}

async fn look_up_leader(cluster: Cluster, found: watch::Sender<Option<Member>>) {
    loop {
        let drivers = read_etcd(&cluster, Cluster::drivers).await;
        found.send_replace(drivers.ok().and_then(|it| it.leader));
        sleep(IDLE_PERIOD).await;
    }
}

async fn follow(cluster: &Cluster, services: &mut StandbyServices) {
    let (mut version, mut reported, mut period) = (None, BTreeSet::new(), IDLE_PERIOD);
    let mut has_failed = false;
    loop {
        let (began, copy) = (Instant::now(), cluster.clone());
        match spawn_blocking(move || read(&copy, version, period == BUSY_PERIOD)).await {
            Ok(Ok((now, state))) => {
                (version, has_failed) = (now, false);
                if let Some((fence, observed, desired)) = state {
                    let is_busy = has_listeners(&desired) || observed.resources().next().is_some();
                    period = if is_busy { BUSY_PERIOD } else { IDLE_PERIOD };
                    services.update(fence, observed, desired);
                }
            }
            Ok(Err(error)) if !std::mem::replace(&mut has_failed, true) => {
                tracing::warn!(%error, "cannot read the journal; services keep their last nodes");
            }
            Ok(Err(_)) | Err(_) => {}
        }
        // A large journal takes long to read, and gets at most half of a core.
        let pause = period.max(began.elapsed().min(IDLE_PERIOD));
        let drained = services.step().await;
        if drained != reported {
            let all = drained.clone();
            if read_etcd(cluster, move |it| drains::report(it, &all)).await == Ok(true) {
                reported = drained;
            }
        }
        sleep(pause).await;
    }
}

fn has_listeners(shape: &ClusterShape) -> bool {
    shape.resources().values().any(|it| it.as_service().is_some() || it.as_dns().is_some())
}

/// Updates the copy, and reads its state unless that is `known`. The nodes of a run without
/// services are read only at first, and while it `had_any`.
fn read(
    cluster: &Cluster,
    known: Version,
    had_any: bool,
) -> Result<(Version, Option<State>), EtcdError> {
    // Without etcd, the services of a standby that has just started come from its copy.
    let (caught_up, version) = (cluster.catch_up(), cluster.copy_version()?);
    if version == known {
        return caught_up.map(|_| (version, None));
    }
    let mut reader = read_journal(cluster.paths().dir())?;
    if known.is_some() && !had_any && !reader.shape()?.is_some_and(|it| has_listeners(&it.shape)) {
        return Ok((version, None));
    }
    let (recovered, resources) = reader.recovered_with_resources()?;
    let observed = ClusterState::restore(recovered.records, Vec::new(), system_clock()());
    let observed = observed.with_resources(resources);
    Ok((version, recovered.shape.map(|row| (recovered.fence, observed, row.shape))))
}
