//! Holds what each gateway of a run should have, and what it last reported.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    path::PathBuf,
    sync::{Arc, Mutex, Weak},
    time::Duration,
};

use executor_gateway::protocol::{Entry, Pem, Reply, Report, Request};
use executor_plugin::{BoxFuture, documents::Documents, mutex::locked};
use executor_proxy::{
    gateway_status::GatewayStatus,
    service::{OtherProxies, Services, View},
};
use reconciler_core::{
    desired::NodeSpec,
    id::{ResourceName, Uuid},
    observed::LoadReading,
    time::Timestamp,
};
use tokio::{
    sync::{Notify, OnceCell, watch},
    task::{JoinSet, spawn_blocking},
    time::timeout,
};

use crate::{
    certificates::{self, CertificateEvent, Certificates},
    layout::{Layout, Needs},
    machine::{Machine, Providers},
    worker,
};

/// The document that lists the machines which may have an entry of the run.
const MACHINES: &str = "machines.json";
/// How long a start, a drain or an exit waits for gateways to get their tables.
const SETTLE_MAX: Duration = Duration::from_secs(8);
/// A new host first reports its port, then its callers get that, and then they may need tunnels.
const ROUNDS: usize = 3;
/// How long one gateway may delay a reading of the load.
const LOAD_MAX: Duration = Duration::from_secs(3);

/// What the gateways need of their driver.
pub struct Surroundings {
    pub run: Uuid,
    pub services: Services,
    pub providers: Providers,
    /// The run's state directory, and that of its services.
    pub state_dir: PathBuf,
    pub services_dir: PathBuf,
    pub clock: Arc<dyn Fn() -> Timestamp + Send + Sync>,
    pub report: Box<dyn Fn(CertificateEvent) + Send + Sync>,
}

/// The gateways of a run. Dropping it ends the tasks, and leaves the gateways running.
pub struct Gateways(Arc<Hub>);

pub(crate) struct Hub {
    pub(crate) around: Surroundings,
    pub(crate) documents: Documents,
    views: watch::Receiver<Option<Arc<View>>>,
    loaded: OnceCell<()>,
    pub(crate) state: Mutex<State>,
    /// Notified when an order may have become possible.
    pub(crate) orders: Notify,
    /// Held while the list of machines is written.
    recording: tokio::sync::Mutex<()>,
    /// `None` once the driver has stopped.
    tasks: Mutex<Option<JoinSet<()>>>,
}

#[derive(Default)]
pub(crate) struct State {
    /// The machines that may have an entry, each with its `HOST:PORT` for the others.
    pub(crate) recorded: BTreeMap<Machine, Option<String>>,
    pub(crate) links: BTreeMap<Machine, Arc<Link>>,
    /// The layout, and the number of the view that it is from.
    pub(crate) layout: (u64, BTreeMap<Machine, Needs>),
    identity: Option<Pem>,
    pub(crate) certificates: Certificates,
    /// The content of the status file.
    pub(crate) written: GatewayStatus,
}

/// What a gateway should have.
#[derive(PartialEq)]
pub(crate) struct Want {
    pub(crate) entry: Entry,
    /// The address on the driver's machine of each service that needs a tunnel.
    pub(crate) tunnels: BTreeMap<String, SocketAddr>,
}

/// The exchange with the worker of one machine. Both values start with a revision.
#[derive(Default)]
pub(crate) struct Link {
    /// `None` if the entry is to be removed.
    pub(crate) wanted: watch::Sender<(u64, Option<Arc<Want>>)>,
    /// The last revision that the worker has finished with.
    pub(crate) tried: watch::Sender<u64>,
    /// The gateway's last answer, and the revision that it then had.
    pub(crate) answer: Mutex<Option<(u64, Result<Report, String>)>>,
}

impl Link {
    pub(crate) fn report(&self) -> Option<Report> {
        locked(&self.answer).as_ref()?.1.clone().ok()
    }

    fn is_failing(&self) -> bool {
        matches!(*locked(&self.answer), Some((_, Err(_))))
    }

    async fn until_tried(&self) {
        let revision = self.wanted.borrow().0;
        drop(self.tried.subscribe().wait_for(|tried| *tried >= revision).await);
    }
}

impl Gateways {
    /// Starts to follow the run. Call it within the runtime.
    pub fn start(around: Surroundings) -> Self {
        let hub = Arc::new(Hub {
            documents: Documents::of(&around.state_dir).folder("gateways"),
            views: around.services.views(),
            around,
            loaded: OnceCell::new(),
            state: Mutex::default(),
            orders: Notify::new(),
            recording: tokio::sync::Mutex::default(),
            tasks: Mutex::new(Some(JoinSet::new())),
        });
        hub.around.services.share(Arc::new(Shared(Arc::downgrade(&hub))));
        hub.spawn(Arc::clone(&hub).follow());
        hub.spawn(certificates::keep(Arc::clone(&hub)));
        Self(hub)
    }

    /// Repeats the failed orders of certificates, because a person has applied the file.
    pub fn retry_orders(&self) {
        let (hub, state) = (&self.0, &mut *locked(&self.0.state));
        state.certificates.request((hub.around.clock)());
        if let Some(view) = hub.view().filter(|_| !state.layout.1.is_empty()) {
            crate::status::write(hub, state, &view);
            hub.orders.notify_one();
        }
    }
}

impl Drop for Gateways {
    fn drop(&mut self) {
        locked(&self.0.tasks).take();
    }
}

impl Hub {
    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        if let Some(tasks) = &mut *locked(&self.tasks) {
            while tasks.try_join_next().is_some() {}
            tasks.spawn(task);
        }
    }

    pub(crate) fn view(&self) -> Option<Arc<View>> {
        self.views.borrow().clone()
    }

    async fn follow(self: Arc<Self>) {
        let mut views = self.views.clone();
        loop {
            self.refresh().await;
            if views.changed().await.is_err() {
                return;
            }
        }
    }

    async fn load(&self) {
        let (documents, dir) = (self.documents.clone(), self.around.services_dir.clone());
        let read = spawn_blocking(move || {
            (documents.get_json::<Vec<_>>(MACHINES), GatewayStatus::read(&dir))
        });
        if let Ok((recorded, written)) = read.await {
            let mut state = locked(&self.state);
            state.recorded = recorded.ok().flatten().into_iter().flatten().collect();
            state.written = written;
        }
    }

    /// Changes the list of machines, and journals it if that has changed it.
    pub(crate) async fn record(
        &self,
        change: impl FnOnce(&mut BTreeMap<Machine, Option<String>>),
    ) -> Result<(), String> {
        let _recording = self.recording.lock().await;
        let mut recorded = locked(&self.state).recorded.clone();
        change(&mut recorded);
        if recorded == locked(&self.state).recorded {
            return Ok(());
        }
        let (documents, list) = (self.documents.clone(), Vec::from_iter(recorded.clone()));
        let write = move || {
            if list.is_empty() {
                documents.remove(MACHINES)
            } else {
                documents.put_json(MACHINES, &list)
            }
        };
        let written = spawn_blocking(write).await.map_err(std::io::Error::from).flatten();
        written.map_err(|error| format!("cannot write the journal: {error}"))?;
        locked(&self.state).recorded = recorded;
        Ok(())
    }

    /// Brings what each gateway should have up to date, and has its worker deliver that.
    pub(crate) async fn refresh(self: &Arc<Self>) {
        let Some(view) = self.view() else { return };
        self.loaded.get_or_init(|| self.load()).await;
        let (view, state) = (self.view().unwrap_or(view), &mut *locked(&self.state));
        if state.layout.0 != view.version.1 {
            state.layout =
                (view.version.1, Layout::of(&view, &self.around.services, &self.around.providers));
            let has_ingress = state.layout.1.values().any(|needs| needs.ingress.is_some());
            if state.certificates.follow(self, has_ingress.then_some(&view.desired)) {
                self.orders.notify_one();
            }
        }
        if !state.layout.1.is_empty() && state.identity.is_none() {
            state.identity = Some(certificates::identity(&self.around));
        }
        let known = state.layout.1.keys().chain(state.recorded.keys()).chain(state.links.keys());
        for machine in known.cloned().collect::<BTreeSet<_>>() {
            let want = state
                .layout
                .1
                .get(&machine)
                .map(|needs| Arc::new(state.want(&machine, needs, &view)));
            let link = state.links.entry(machine.clone()).or_insert_with(|| {
                let link = Arc::new(Link::default());
                self.spawn(worker::start(Arc::clone(self), machine, Arc::clone(&link)));
                link
            });
            link.wanted.send_if_modified(|(revision, current)| {
                let is_new = *revision == 0 || *current != want;
                (*revision, *current) = (*revision + u64::from(is_new), want);
                is_new
            });
        }
        crate::status::write(self, state, &view);
    }

    /// Waits until the gateways that `matters` selects have their tables, or fail to get them.
    pub(crate) async fn settle(self: &Arc<Self>, matters: impl Fn(&Machine, &State) -> bool) {
        let rounds = async {
            for _ in 0..ROUNDS {
                self.refresh().await;
                for link in self.links(&matters).into_values() {
                    link.until_tried().await;
                }
            }
        };
        drop(timeout(SETTLE_MAX, rounds).await);
    }

    /// The links that `matters` selects, except those to hosts that are down.
    fn links(&self, matters: impl Fn(&Machine, &State) -> bool) -> BTreeMap<Machine, Arc<Link>> {
        let state = locked(&self.state);
        let links = state
            .links
            .iter()
            .filter(|(machine, link)| !link.is_failing() && matters(machine, &state));
        links.map(|(machine, link)| (machine.clone(), Arc::clone(link))).collect()
    }

    /// Asks every gateway that has a pool for one of `services`.
    async fn traffic(self: Arc<Self>, services: Vec<String>) -> LoadReading {
        let mut readings = JoinSet::new();
        for (machine, needs) in &locked(&self.state).layout.1 {
            if !services.iter().any(|name| needs.pools.contains_key(name)) {
                continue;
            }
            let request = Request::Load(machine.member(self.around.run), services.clone());
            let (hub, machine) = (Arc::clone(&self), machine.clone());
            readings.spawn(async move {
                match timeout(
                    LOAD_MAX,
                    machine.send(&hub.around.providers, hub.around.run, &request),
                )
                .await
                {
                    Ok(Ok(Reply::Load(load))) => LoadReading::of(load),
                    Ok(Ok(Reply::Absent)) => LoadReading::of(0),
                    _ => LoadReading::missing(&format!("the gateway on {machine} does not answer")),
                }
            });
        }
        readings.join_all().await.into_iter().fold(LoadReading::of(0), LoadReading::and)
    }

    async fn drain(self: Arc<Self>, attempt: Uuid, limit: Duration) -> usize {
        self.refresh().await;
        let is_caller = |machine: &Machine, state: &State| {
            state.layout.1.get(machine).is_some_and(|it| !it.pools.is_empty())
        };
        let mut drains = JoinSet::new();
        for (machine, link) in self.links(is_caller) {
            let (hub, limit_ms) =
                (Arc::clone(&self), u64::try_from(limit.as_millis()).unwrap_or(u64::MAX));
            drains.spawn(timeout(limit + SETTLE_MAX / 2, async move {
                link.until_tried().await;
                let Surroundings { run, providers, .. } = &hub.around;
                let request = Request::Drain { member: machine.member(*run), attempt, limit_ms };
                if let Ok(Reply::Drained(left)) = machine.send(providers, *run, &request).await {
                    left
                } else {
                    0
                }
            }));
        }
        drains.join_all().await.into_iter().flatten().sum()
    }
}

impl State {
    /// The hosts that answer the driver but not the gateway of `machine`, each with the error.
    pub(crate) fn blocked<'a>(
        &self,
        machine: &Machine,
        needs: &'a Needs,
    ) -> Vec<(&'a Machine, String)> {
        let report = |machine| self.links.get(machine).and_then(|link| link.report());
        let Some(own) = report(machine) else { return Vec::new() };
        let answering = needs.peers.keys().filter(|peer| report(peer).is_some());
        answering
            .filter_map(|peer| Some((peer, own.unreachable.get(&peer.name())?.clone())))
            .collect()
    }

    fn want(&self, machine: &Machine, needs: &Needs, view: &View) -> Want {
        let address = |peer: &Machine| Some((peer.name(), self.recorded.get(peer)?.clone()?));
        let peers: BTreeMap<_, _> = needs.peers.keys().filter_map(address).collect();
        let (mut pools, mut outlets) = (needs.pools.clone(), needs.outlets.clone());
        for (name, table) in &mut pools {
            let all = table.nodes.len();
            table
                .nodes
                .retain(|route| route.via.as_ref().is_none_or(|via| peers.contains_key(via)));
            if table.nodes.is_empty() && all > 0 {
                outlets.retain(|_, pool| pool != name);
            }
        }
        let blocked = self.blocked(machine, needs);
        let is_blocked =
            |name: &String| blocked.iter().any(|(peer, _)| needs.peers[*peer].contains(name));
        let tunnels = needs
            .detours
            .iter()
            .filter(|(name, (_, is_only_way))| *is_only_way || is_blocked(name));
        let entry = Entry {
            run_name: view.desired.run.to_string(),
            identity: self.identity.clone().unwrap_or_default(),
            inlets: needs.inlets.values().cloned().collect(),
            falls_back: !blocked.is_empty(),
            tunnels: BTreeMap::new(),
            ingress: needs.ingress.clone().map(|ingress| self.certificates.complete(ingress)),
            peers,
            pools,
            outlets,
        };
        Want {
            entry,
            tunnels: tunnels.map(|(name, (target, _))| (name.clone(), *target)).collect(),
        }
    }
}

/// The hub as the services see it. They outlive it.
struct Shared(Weak<Hub>);

impl OtherProxies for Shared {
    fn settle<'a>(&'a self, spec: &'a NodeSpec) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let Some(hub) = self.0.upgrade() else { return };
            let Some(host) = Machine::of(spec, &hub.around.providers) else { return };
            let matters = |machine: &Machine, state: &State| {
                *machine == host
                    || state.layout.1.get(&host).is_some_and(|it| it.peers.contains_key(machine))
            };
            hub.settle(matters).await;
        })
    }

    fn drain(&self, attempt: Uuid, limit: Duration) -> BoxFuture<'static, usize> {
        let hub = self.0.upgrade();
        Box::pin(async move {
            match hub {
                Some(hub) => hub.drain(attempt, limit).await,
                None => 0,
            }
        })
    }

    fn load<'a>(&'a self, services: &'a [ResourceName]) -> BoxFuture<'a, LoadReading> {
        Box::pin(async move {
            match self.0.upgrade() {
                Some(hub) => hub.traffic(services.iter().map(ToString::to_string).collect()).await,
                None => LoadReading::missing("the driver is stopping"),
            }
        })
    }

    fn flush(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            if let Some(hub) = self.0.upgrade() {
                hub.settle(|_, _| true).await;
                // The providers are about to be closed, which the workers would report as failures.
                locked(&hub.tasks).take();
            }
        })
    }
}
