//! Keeps the table of each proxy current, and drains a node before it is stopped.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    net::SocketAddr,
    path::PathBuf,
    sync::{Arc, Mutex, Once, OnceLock},
    time::Duration,
};

use executor_plugin::{BoxFuture, Provider, ResourceHandler};
use executor_util::{
    mutex::locked,
    task::{self, SpawnBoxed as _},
};
use reconciler_model::{
    desired::{ClusterShape, ProbeCheck, ServiceSpec},
    effect::{CommandKind, Intent},
    id::{Fence, GroupId, LogicalNodeId, ProviderName, ResourceId, ResourceName, Uuid},
    observed::{ClusterState, Endpoint, NodeRecord, NodeStage, Shared},
    resource::ResourceAction,
    routing::{connection_wait, serving},
};
use tokio::{sync::watch, task::JoinSet};

use super::{
    addresses::Host,
    control::Proxy,
    dns::{self, DnsServer},
    others::OtherProxies,
};
use crate::protocol::{Command, DrainLimits, Reply, Request, Route, Table};

/// The directory of the DNS server. No service has a name with a dot.
pub(super) const DNS_DIR: &str = "dns.server";
/// The pause before a table that was not delivered is sent again.
const RESEND_PAUSE: Duration = Duration::from_millis(250);
/// The longest time that a provider's own service may delay the driver's exit.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(10);

/// The services of a run. Clones share their state.
///
/// It is the [`ResourceHandler`] of services. A
/// `Dispatcher` that is given it drains nodes before it stops them,
/// and fills the placeholders for addresses.
#[derive(Clone)]
pub struct Services(pub(super) Arc<Inner>);

/// Waits, for about the given time at most, until other machines have no connection to an attempt.
pub type RemoteDrain = Box<dyn Fn(Uuid, Duration) -> BoxFuture<'static, ()> + Send + Sync>;

/// A drain that ended while connections were still in use.
#[derive(Debug)]
pub struct CutOff {
    pub slot: LogicalNodeId,
    pub service: ResourceName,
    pub connections: usize,
}

pub(super) struct Inner {
    pub(super) dir: PathBuf,
    /// The stops of unknown proxies, once those have been looked for.
    pub(super) strays: Mutex<Option<JoinSet<()>>>,
    pub(super) dns: DnsServer,
    remote_drain: OnceLock<RemoteDrain>,
    pub(super) others: OnceLock<Arc<dyn OtherProxies>>,
    cut_off: Mutex<Vec<CutOff>>,
    /// Starts the updates of names with the first view.
    follow_names: Once,
    /// Starts the updates of the DNS zone when a server is first declared.
    follow_dns: Once,
    pub(super) providers: BTreeMap<ProviderName, Arc<dyn Provider>>,
    /// `None` while the driver only observes.
    pub(super) view: watch::Sender<Option<Arc<View>>>,
    /// The groups that each service has sent traffic to under this driver.
    routed: Mutex<BTreeMap<ResourceName, BTreeSet<GroupId>>>,
    /// The address of this machine as an attempt sees it.
    pub(super) hosts: Mutex<BTreeMap<Uuid, Host>>,
    /// For the probes of agents behind tunnels: the address that leads an attempt to a local one.
    pub(super) routes: Mutex<BTreeMap<(Uuid, SocketAddr), SocketAddr>>,
}

/// The state of the run at one moment.
pub struct View {
    /// The driver's fence, and the number of the view under it.
    pub version: (Fence, u64),
    pub observed: ClusterState,
    pub desired: Arc<ClusterShape>,
    /// On a standby, the attempts that cannot be reached from its machine.
    pub(super) hidden: BTreeSet<Uuid>,
}

impl View {
    /// The spec of a service that is declared, or is not removed yet.
    pub fn service(&self, name: &ResourceName) -> Option<&ServiceSpec> {
        let id = ResourceId::service(name.clone());
        let recorded = || self.observed.resource(&id).map(|record| &record.spec);
        self.desired.resources().get(&id).or_else(recorded)?.as_service()
    }

    /// The nodes of a group that get traffic from this machine.
    pub fn serving<'a>(
        &'a self,
        group: &GroupId,
    ) -> impl Iterator<Item = (&'a NodeRecord, &'a Endpoint)> + use<'a> {
        let groups = self.desired.groups_behind(group).into_iter();
        let nodes = groups.flat_map(|group| serving(&self.observed, &group));
        nodes.filter(|(node, _)| !self.hidden.contains(&node.attempt.uuid))
    }

    pub fn is_removing(&self, name: &ResourceName) -> bool {
        let record = self.observed.resource(&ResourceId::service(name.clone()));
        let pending = record.and_then(|record| record.pending.as_ref());
        pending.is_some_and(|intent| intent.action == ResourceAction::Remove)
    }

    /// True if a node or another service of the run has the port of `address`. The desired shape
    /// gives it to the service `name`, so that one is about to free it.
    fn has_port_elsewhere(&self, name: &ResourceName, address: SocketAddr) -> bool {
        let port = Some(address.port());
        let records = self.observed.groups().flat_map(|(_, group)| group.records());
        let mut attempts = records.flat_map(|record| record.attempts());
        let others = self.observed.resources().filter(|record| record.id.name != *name);
        let mut others = others.filter_map(|record| record.location()?.parse::<SocketAddr>().ok());
        others.any(|other| other.port() == address.port())
            || attempts.any(|node| {
                node.may_own()
                    && node
                        .spec
                        .fixed_ports()
                        .iter()
                        .any(|fixed| fixed.host_port == port && !fixed.udp)
            })
    }

    /// True if the table of a service is certainly the same in both views.
    pub(super) fn routes_like(&self, other: &Self, name: &ResourceName) -> bool {
        let Some(group) = self.service(name).map(|spec| &spec.group) else { return true };
        let has_same_nodes = |group: &GroupId| {
            let nodes = self.observed.group(group).zip(other.observed.group(group));
            nodes.is_some_and(|(a, b)| Shared::ptr_eq(a, b))
        };
        Arc::ptr_eq(&self.desired, &other.desired)
            && self.is_removing(name) == other.is_removing(name)
            && self.desired.groups_behind(group).iter().all(has_same_nodes)
    }
}

/// A node that has failed may never answer its requests, and must not delay its own repair.
pub(super) fn drain_limits(service: &ServiceSpec, node: Option<&NodeRecord>) -> DrainLimits {
    if node.is_some_and(|node| matches!(node.stage, NodeStage::Failed { .. })) {
        return DrainLimits::uniform(service.drain);
    }
    DrainLimits::of(service)
}

impl Services {
    /// Creates the services of a run, without any I/O. Each will get a directory in `dir`.
    pub fn new(dir: PathBuf, providers: BTreeMap<ProviderName, Arc<dyn Provider>>) -> Self {
        let (view, routed, hosts) = (watch::Sender::new(None), Mutex::default(), Mutex::default());
        let dns = DnsServer::new(Proxy { dir: dir.join(DNS_DIR) }, view.subscribe());
        let follow_dns = Once::new();
        Self(Arc::new(Inner {
            dir,
            dns,
            follow_dns,
            remote_drain: OnceLock::new(),
            others: OnceLock::new(),
            cut_off: Mutex::default(),
            follow_names: Once::new(),
            providers,
            view,
            routed,
            hosts,
            routes: Mutex::default(),
            strays: Mutex::default(),
        }))
    }

    /// The handler of the run's DNS server.
    pub fn dns(&self) -> &dyn ResourceHandler {
        &self.0.dns
    }

    /// Makes each drain also wait for `drain`. Only the first call has an effect.
    pub fn also_drain(&self, drain: RemoteDrain) {
        drop(self.0.remote_drain.set(drain));
    }

    /// Sets the state of the run, and sends the tables that have changed in the background.
    ///
    /// Call it within the runtime, after a pass and before the effects of that pass are dispatched.
    pub fn update(&self, fence: Fence, observed: ClusterState, desired: Arc<ClusterShape>) {
        let version = (fence, self.view().map_or(1, |view| view.version.1 + 1));
        let view = Arc::new(View { version, observed, desired, hidden: BTreeSet::new() });
        self.0.view.send_replace(Some(Arc::clone(&view)));
        if dns::declared(&view).is_some() {
            self.0.follow_dns.call_once(|| drop(task::spawn(self.0.dns.clone().follow())));
        }
        self.0.follow_names.call_once(|| self.follow_names());
        let recorded = view.observed.resources();
        let recorded = recorded.filter_map(|it| Some((&it.id.name, it.spec.as_service()?)));
        let mut routed = locked(&self.0.routed);
        for (name, spec) in view.desired.services().chain(recorded) {
            let groups = routed.entry(name.clone()).or_insert_with(|| {
                task::spawn(self.follow(name.clone()));
                self.follow_native(name.clone());
                BTreeSet::new()
            });
            groups.extend(view.desired.groups_behind(&spec.group));
        }
    }

    /// Delivers the current tables. A driver calls this before it exits.
    pub async fn flush(&self) {
        let strays = locked(&self.0.strays).replace(JoinSet::new());
        strays.unwrap_or_default().join_all().await;
        let names: Vec<_> = locked(&self.0.routed).keys().cloned().collect();
        if let Some(view) = self.view() {
            drop(tokio::time::timeout(FLUSH_TIMEOUT, self.restrict_names(&view)).await);
            for name in &names {
                drop(tokio::time::timeout(FLUSH_TIMEOUT, self.route_native(&view, name)).await);
            }
        }
        self.send_all(names.into_iter().map(|name| (name, Command::Route)).collect()).await;
        if let Err(error) = self.0.dns.flush().await {
            tracing::warn!(%error, "the DNS server does not answer");
        }
    }

    /// Returns the drain that must precede `intent`, if it stops a node that may have connections.
    ///
    /// The request carries the current table, which the node has left. So the node gets no new
    /// connection whatever an earlier driver or an earlier request did.
    #[doc(hidden)]
    pub fn drain(&self, intent: &Intent) -> Option<BoxFuture<'static, ()>> {
        let view = self.view().filter(|_| intent.action.stops_workload())?;
        let record = view.observed.record(&intent.slot);
        let node = record.and_then(|record| record.of_attempt(intent.attempt));

        let mut drains = Vec::new();
        let mut longest = DrainLimits::default();
        for (name, groups) in locked(&self.0.routed).iter() {
            if let Some(spec) = view.service(name)
                && groups.contains(&intent.slot.group)
            {
                let limits = drain_limits(spec, node);
                longest = longest.merged(limits);
                let attempt = Some(intent.attempt.uuid);
                drains.push((name.clone(), Command::Drain { attempt, limits }));
            }
        }

        let services = (!drains.is_empty()).then(|| self.clone())?;
        let remote =
            self.0.remote_drain.get().map(|drain| drain(intent.attempt.uuid, longest.longest()));
        let remote = remote.unwrap_or_else(|| Box::pin(async {}));
        let others = self.0.others.get().map(|it| it.drain(intent.attempt.uuid, longest));
        let others = others.unwrap_or_else(|| Box::pin(async { 0 }));
        // A `pre_stop` hook has a drain of its own, after which connections may still end.
        let (slot, is_stop) =
            (intent.slot.clone(), intent.action.kind() == CommandKind::CancelBootstrap);
        Some(Box::pin(async move {
            let (replies, (), mut elsewhere) =
                tokio::join!(services.send_all(drains), remote, others);
            for (service, reply) in replies {
                let here = if let Reply::CutOff(connections) = reply { connections } else { 0 };
                let connections = here + std::mem::take(&mut elsewhere);
                if connections > 0 && is_stop {
                    locked(&services.0.cut_off).push(CutOff {
                        slot: slot.clone(),
                        service,
                        connections,
                    });
                }
            }
        }))
    }

    /// Takes the drains that have ended with connections still in use.
    #[doc(hidden)]
    pub fn take_cut_off(&self) -> Vec<CutOff> {
        std::mem::take(&mut locked(&self.0.cut_off))
    }

    pub(super) fn view(&self) -> Option<Arc<View>> {
        self.0.view.borrow().clone()
    }

    pub(super) fn proxy(&self, name: &ResourceName) -> Proxy {
        Proxy { dir: self.0.dir.join(name.as_str()) }
    }

    /// Sends `command` with the current table. Returns `None` if the proxy is not running.
    pub(super) async fn send(
        &self,
        name: &ResourceName,
        command: Command,
    ) -> io::Result<Option<Reply>> {
        let view = self.view().ok_or_else(|| io::Error::other("this driver only observes"))?;
        let awaits_port =
            matches!(command, Command::Listen(at) if view.has_port_elsewhere(name, at));
        let table = self.table(&view, name);
        let request = Request { table, awaits_port, ..Request::new(view.version.0, command) };
        drop(view);
        self.proxy(name).request(&request).await
    }

    /// Sends the commands at once, and returns the replies that came.
    pub(super) async fn send_all(
        &self,
        commands: Vec<(ResourceName, Command)>,
    ) -> Vec<(ResourceName, Reply)> {
        let mut requests = JoinSet::new();
        for (name, command) in commands {
            let services = self.clone();
            requests.spawn_boxed(async move {
                let reply = services.send(&name, command).await.inspect_err(|error| {
                    tracing::warn!(%error, service = %name, "the service's proxy does not answer");
                });
                Some((name, reply.ok()??))
            });
        }
        let mut replies = Vec::new();
        while let Some(reply) = requests.join_next().await {
            replies.extend(reply.ok().flatten());
        }
        replies
    }

    /// Sends the table of one service whenever it changes, until the driver is gone. A proxy that
    /// is started later gets the table with its address.
    fn follow(&self, name: ResourceName) -> impl Future<Output = ()> + use<> {
        let (inner, mut views) = (Arc::downgrade(&self.0), self.0.view.subscribe());
        let proxy = self.proxy(&name);
        async move {
            let (mut seen, mut sent): (Option<Arc<View>>, Option<Table>) = (None, None);
            while let Some(services) = inner.upgrade().map(Self) {
                let Some(view) = views.borrow_and_update().clone() else { return };
                let is_same = seen.take().is_some_and(|seen| seen.routes_like(&view, &name));
                let table = if is_same { None } else { services.table(&view, &name) };
                drop(services);
                let is_sent = |table: &Table| {
                    sent.as_ref().is_some_and(|sent| {
                        (sent.wait_ms, sent.idle_ms, sent.proxy_protocol, &sent.nodes)
                            == (table.wait_ms, table.idle_ms, table.proxy_protocol, &table.nodes)
                            && sent.is_waking == table.is_waking
                    })
                };
                if let Some(table) = table.filter(|table| !is_sent(table)) {
                    let (fence, table) = (view.version.0, Some(table));
                    let request = Request { table, ..Request::new(fence, Command::Route) };
                    if proxy.request(&request).await.is_err() {
                        sent = None;
                        tokio::time::sleep(RESEND_PAUSE).await;
                        continue;
                    }
                    sent = request.table;
                }
                seen = Some(view);
                if views.changed().await.is_err() {
                    return;
                }
            }
        }
    }

    /// The table of a service, with addresses of this machine. `None` while one is not known.
    #[doc(hidden)]
    pub fn table(&self, view: &View, name: &ResourceName) -> Option<Table> {
        let spec = view.service(name)?;
        if view.is_removing(name) {
            return Some(Table { version: view.version, ..Table::default() });
        }
        let nodes = view.serving(&spec.group);
        let nodes =
            nodes.filter_map(|(node, at)| Some((node, at, port_of(node, Some(&spec.port))?)));
        // While a provider does not know an address yet, the proxy keeps the table that it has.
        let nodes = nodes.map(|(node, endpoint, port)| {
            let relay = self.0.providers.get(&node.spec.provider).and_then(|it| it.relay());
            let relay =
                relay.filter(|_| node.spec.container().network_mode.as_deref() != Some("host"));
            let mut probes = node.policy.probes.readiness.iter().chain(&node.policy.probes.startup);
            let (host, port) = self.node_address(node, &endpoint.host, port)?;
            Some(Route {
                attempt: node.attempt.uuid,
                name: node.slot.to_string(),
                host,
                port,
                relay_ms: relay.and_then(|time| time.as_millis().try_into().ok()),
                probed: probes.any(|probe| {
                    !probe.is_implied() && !matches!(probe.check, ProbeCheck::Exec { .. })
                }),
                via: None,
            })
        });
        let wait_ms = connection_wait(&view.observed, &view.desired, &spec.group).get();
        let idle_ms = spec.idle_timeout.map(reconciler_model::time::Millis::get);
        Some(Table {
            version: view.version,
            wait_ms,
            is_waking: view.observed.wake_time(&view.desired, &spec.group).is_some(),
            idle_ms,
            proxy_protocol: spec.proxy_protocol,
            nodes: nodes.collect::<Option<_>>()?,
        })
    }
}

/// The number of a node's port, by default its first. While an update renames a port, the only
/// port of a node stands for any name.
pub fn port_of(node: &NodeRecord, name: Option<&str>) -> Option<u16> {
    let ports = &node.stage.endpoint()?.ports;
    let name = name.or_else(|| node.spec.boot.ports.first().map(String::as_str));
    let only = || ports.values().next().filter(|_| ports.len() == 1);
    name.and_then(|name| ports.get(name)).or_else(only).copied()
}
