//! Runs the proxies and the DNS server of a run on a standby's machine.
//!
//! They are the processes that a leader on this machine would use, so a failover restarts none.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs, io,
    net::SocketAddr,
    path::PathBuf,
    sync::Arc,
    time::{Duration, SystemTime},
};

use executor_plugin::Provider;
use executor_util::task::SpawnBoxed as _;
use reconciler_model::{
    desired::ClusterShape,
    id::{Fence, ProviderName, ResourceId, ResourceName, Uuid},
    observed::ClusterState,
    resource::{ResourceAction, ResourceRecord, ResourceState},
    tree::CollectTree as _,
};
use tokio::{task::JoinSet, time::Instant};

use super::{
    control::Proxy,
    dns,
    handler::cannot_listen,
    reach::Reach,
    routes::{Services, View, drain_limits},
};
use crate::{
    daemon::SOCKET,
    protocol::{Command, DrainLimits, Reply},
};

/// How often the proxies are checked, and a failed start is retried.
const CHECK_PERIOD: Duration = Duration::from_secs(2);

/// A service, or `None` for the DNS server.
type Listener = Option<ResourceName>;

/// The services of a run, as a standby keeps them. It changes nothing at any provider.
pub struct StandbyServices {
    services: Services,
    reach: Reach,
    /// The state from the journal that is not delivered yet.
    next: Option<(Fence, ClusterState, Arc<ClusterShape>)>,
    check_at: Instant,
    /// Why a listener is not running.
    problems: BTreeMap<Listener, String>,
    /// For each attempt that is being stopped, whether it is drained.
    stopping: BTreeMap<Uuid, bool>,
    drains: JoinSet<Uuid>,
    /// The listeners that are being removed.
    leaving: BTreeSet<Listener>,
    removals: JoinSet<Listener>,
}

impl StandbyServices {
    /// Creates the services without any I/O. `dir` is the one of [`Services::new`].
    pub fn new(dir: PathBuf, providers: BTreeMap<ProviderName, Arc<dyn Provider>>) -> Self {
        Self {
            services: Services::new(dir, providers.clone()),
            reach: Reach::new(providers),
            next: None,
            check_at: Instant::now(),
            problems: BTreeMap::new(),
            stopping: BTreeMap::new(),
            drains: JoinSet::new(),
            leaving: BTreeSet::new(),
            removals: JoinSet::new(),
        }
    }

    /// Sets the journaled state of the run, with the leader's fence.
    pub fn update(&mut self, fence: Fence, observed: ClusterState, desired: Arc<ClusterShape>) {
        let specs = observed.resources().map(|it| &it.spec).chain(desired.resources().values());
        let specs: Vec<_> = specs.collect();
        let mut groups: BTreeSet<_> = specs
            .iter()
            .filter_map(|spec| spec.as_service())
            .flat_map(|service| desired.groups_behind(&service.group))
            .collect_tree();
        if specs.iter().any(|it| it.as_dns().is_some()) {
            groups.extend(desired.groups().map(|it| it.group.clone()));
        }
        self.reach.track(desired.uuid, &observed, &groups);
        // With a lower fence, a proxy always prefers a leader that runs on this machine.
        self.next = Some((Fence::new(fence.get().saturating_sub(1)), observed, desired));
    }

    /// Brings the proxies up to date. Call it several times a second. It returns the attempts that
    /// the leader is stopping and that have no connection through this machine.
    pub async fn step(&mut self) -> BTreeSet<Uuid> {
        let has_changed = self.publish();
        let Some(view) = self.services.view() else { return BTreeSet::new() };
        let is_due = self.check_at <= Instant::now();
        if is_due {
            self.check_at = Instant::now() + CHECK_PERIOD;
        }
        while let Some(Ok(listener)) = self.removals.try_join_next() {
            self.leaving.remove(&listener);
        }
        if has_changed || is_due {
            let wanted = wanted(&view);
            for (listener, address) in &wanted {
                if !self.leaving.contains(listener)
                    && (is_due || !self.problems.contains_key(listener))
                {
                    self.serve(&view, listener, *address).await;
                }
            }
            self.remove_others(&view, &wanted);
            self.drain(&view);
        }
        while let Some(Ok(attempt)) = self.drains.try_join_next() {
            self.stopping.entry(attempt).and_modify(|is_drained| *is_drained = true);
        }
        self.stopping
            .iter()
            .filter(|(_, is_drained)| **is_drained)
            .map(|(it, _)| *it)
            .collect_tree()
    }

    /// Ends the background work. The proxies and their tunnels keep running.
    pub async fn close(mut self) {
        self.drains.shutdown().await;
        self.removals.shutdown().await;
        self.reach.close().await;
    }

    /// Makes a new view if the journal or the reachable nodes have changed.
    fn publish(&mut self) -> bool {
        let (hidden, last) = (self.reach.unreachable(), self.services.view());
        let same_state =
            |it: &View| (it.version.0, it.observed.snapshot(), Arc::clone(&it.desired));
        let changed = last.as_deref().filter(|it| it.hidden != hidden);
        let Some((fence, observed, desired)) = self.next.take().or_else(|| changed.map(same_state))
        else {
            return false;
        };
        // The time orders these tables after those of an earlier process with the same fence.
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_micros();
        let number = last.map_or(0, |it| it.version.1 + 1).max(now.try_into().unwrap_or(0));
        let view = View { version: (fence, number), observed, desired, hidden };
        self.services.0.view.send_replace(Some(Arc::new(view)));
        true
    }

    async fn serve(&mut self, view: &View, listener: &Listener, address: SocketAddr) {
        // A proxy that outlived the last driver keeps its table until the nodes are checked.
        let spec = listener.as_ref().and_then(|name| view.service(name));
        if spec.is_some_and(|it| {
            view.serving(&it.group).next().is_none() && self.reach.is_checking(&it.group)
        }) {
            return;
        }
        match listen(&self.services, listener, address).await {
            Ok(()) => drop(self.problems.remove(listener)),
            Err(why) if self.problems.get(listener) == Some(&why) => {}
            Err(why) => {
                let what = listener.as_ref().map_or("DNS".into(), |it| format!("service {it}"));
                tracing::warn!("this standby cannot serve {what}: {why}");
                self.problems.insert(listener.clone(), why);
            }
        }
    }

    /// Stops the listeners that the run no longer has, once their connections have ended.
    fn remove_others(&mut self, view: &View, wanted: &BTreeMap<Listener, SocketAddr>) {
        self.problems.retain(|listener, _| wanted.contains_key(listener));
        let entries = fs::read_dir(&self.services.0.dir).into_iter().flatten().flatten();
        let names = entries.filter_map(|it| it.file_name().to_str()?.parse().ok());
        for listener in names.map(Some).chain([None]) {
            let is_running = proxy(&self.services, &listener).dir.join(SOCKET).exists();
            if !is_running
                || wanted.contains_key(&listener)
                || !self.leaving.insert(listener.clone())
            {
                continue;
            }
            let spec = listener.as_ref().and_then(|name| view.service(name));
            let limits = spec.map(|spec| DrainLimits::uniform(spec.drain)).unwrap_or_default();
            let services = self.services.clone();
            self.removals.spawn_boxed(async move {
                drop(send(&services, &listener, Command::Drain { attempt: None, limits }).await);
                let reply = send(&services, &listener, Command::Stop).await;
                drop(proxy(&services, &listener).stopped(&reply));
                listener
            });
        }
    }

    /// Starts a drain for each attempt that the leader has begun to stop.
    fn drain(&mut self, view: &View) {
        let mut commands: BTreeMap<Uuid, Vec<_>> = BTreeMap::new();
        for record in view.observed.resources() {
            let (name, Some(spec)) = (&record.id.name, record.spec.as_service()) else { continue };
            let slots = view.observed.group(&spec.group).into_iter().flat_map(|it| it.records());
            for node in slots.flat_map(|it| it.attempts()).filter(|it| it.is_stopping()) {
                let attempt = node.attempt.uuid;
                let limits = drain_limits(spec, Some(node));
                let command = Command::Drain { attempt: Some(attempt), limits };
                commands.entry(attempt).or_default().push((name.clone(), command));
            }
        }
        self.stopping.retain(|attempt, _| commands.contains_key(attempt));
        for (attempt, commands) in commands {
            self.stopping.entry(attempt).or_insert_with(|| {
                let services = self.services.clone();
                self.drains.spawn_boxed(async move {
                    services.send_all(commands).await;
                    attempt
                });
                false
            });
        }
    }
}

/// The listeners that the leader has opened, with their addresses.
fn wanted(view: &View) -> BTreeMap<Listener, SocketAddr> {
    let listener = |record: &ResourceRecord| {
        let is_removed = record.state == ResourceState::Absent
            || record.pending.as_ref().is_some_and(|it| it.action == ResourceAction::Remove);
        let address = record.handle.get(ResourceRecord::LOCATION)?.parse().ok()?;
        let is_service = record.id == ResourceId::service(record.id.name.clone());
        let is_dns = record.spec.as_dns().is_some() && dns::declared(view).is_some();
        let name = is_service.then(|| record.id.name.clone());
        (!is_removed && (is_service || is_dns)).then_some((name, address))
    };
    view.observed.resources().filter_map(|record| listener(record)).collect_tree()
}

fn proxy(services: &Services, listener: &Listener) -> Proxy {
    listener.as_ref().map_or_else(|| services.0.dns.proxy.clone(), |name| services.proxy(name))
}

async fn send(services: &Services, to: &Listener, command: Command) -> io::Result<Option<Reply>> {
    match to {
        Some(name) => services.send(name, command).await,
        None => services.0.dns.send(command).await,
    }
}

/// Starts a listener unless it runs, and sends it the current nodes.
async fn listen(services: &Services, listener: &Listener, at: SocketAddr) -> Result<(), String> {
    let is_new = proxy(services, listener).start().await.map_err(|error| error.to_string())?;
    let command = if listener.is_some() { Command::Listen(at) } else { Command::ServeDns(at) };
    match send(services, listener, command).await.map_err(|error| error.to_string())? {
        Some(Reply::Done | Reply::CutOff(_) | Reply::Load(_) | Reply::Fenced(_)) => Ok(()),
        Some(Reply::CannotBind(errno)) => {
            // A new leader would take a running proxy for a working one.
            if is_new {
                drop(send(services, listener, Command::Stop).await);
            }
            Err(cannot_listen(at, &io::Error::from_raw_os_error(errno)).message.to_string())
        }
        None => Err("its process exited".to_owned()),
    }
}
