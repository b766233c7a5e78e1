//! Opens and closes the tunnels of one host, and reopens them after a break.

use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket},
    process::Stdio,
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use executor_os::ports::free_ports;
use executor_secret::Secrets;
use executor_util::mutex::locked;
use reconciler_model::{
    id::Uuid,
    observed::{LeaseFacts, LeaseId},
    tree::CollectTree as _,
};
use tokio::{sync::Notify, time::sleep};

use super::{
    record::{FromNode, LOOPBACK, Record, ToNode},
    store::Store,
};
use crate::link::{Forwarder, Link, LinkError, LinkErrorKind, complaint, short_name};

/// The first and the longest pause between tries to reopen.
const PAUSES: [Duration; 2] = [Duration::from_millis(250), Duration::from_secs(4)];

/// How long probes fail before the host's sshd is suspected, and how long its refusal is believed.
const SUSPECT_AFTER: Duration = Duration::from_secs(2);
const REFUSAL_LASTS: Duration = Duration::from_secs(10);

static IS_PREVIEW: AtomicBool = AtomicBool::new(false);

/// Keeps this process from opening or closing any tunnel, because it works on a throwaway copy of the
/// journal. Its tunnels would outlive it, and hold the ports that the real driver needs.
pub fn leave_tunnels_alone() {
    IS_PREVIEW.store(true, Ordering::Relaxed);
}

/// Whether the host's sshd forwards connections to its ports.
#[derive(Clone, Copy, Debug, Default)]
enum Forwarding {
    #[default]
    Unknown,
    /// A probe has failed at this time.
    Suspected(Instant),
    Refused(Instant),
    Allowed,
}

#[derive(Debug)]
pub(super) struct HostTunnels {
    pub(super) forwarder: Forwarder,
    name: String,
    secrets: Secrets,
    store: Mutex<Store>,
    /// Held while tunnels are opened or closed. By directory, it has the connection that each relay
    /// was last pointed to, and the relay's address.
    relays: tokio::sync::Mutex<BTreeMap<String, (String, SocketAddr)>>,
    /// When the last round trip ended, and its result.
    round_trip: tokio::sync::Mutex<Option<(Instant, Result<(), LinkError>)>>,
    forwarding: tokio::sync::Mutex<Forwarding>,
    /// Tells [`Self::keep_open`] that a record came back from the journal.
    wake: Notify,
    /// True once the host has listed its leases.
    is_listed: AtomicBool,
}

impl HostTunnels {
    pub(super) fn new(link: Link, name: &str, secrets: Secrets) -> Self {
        let store = Store::new(link.documents().folder(&format!("ssh/{}.nodes", short_name(name))));
        Self {
            forwarder: Forwarder::new(link, name),
            name: name.to_owned(),
            secrets,
            store: Mutex::new(store),
            relays: tokio::sync::Mutex::default(),
            round_trip: tokio::sync::Mutex::default(),
            forwarding: tokio::sync::Mutex::default(),
            wake: Notify::new(),
            is_listed: AtomicBool::new(false),
        }
    }

    pub(super) fn store(&self) -> MutexGuard<'_, Store> {
        locked(&self.store)
    }

    /// Changes the record of an attempt, and returns it. It opens nothing.
    pub(super) async fn update(
        &self,
        attempt: Uuid,
        change: impl FnOnce(&mut Record) -> Result<(), LinkError>,
    ) -> Result<Record, LinkError> {
        let record = {
            let mut store = self.store();
            let mut record = store.get(attempt).unwrap_or_default();
            record.attempt = Some(attempt);
            change(&mut record)?;
            store.put(attempt, record.clone());
            record
        };
        self.save(attempt).await.map(|()| record)
    }

    /// Notes whether a listing that lacks `attempt` closes its tunnels, also under a later driver.
    pub(super) async fn set_abandoned(&self, attempt: Uuid, is_abandoned: bool) {
        self.store().set_abandoned(attempt, is_abandoned);
        if let Err(error) = self.save(attempt).await {
            tracing::warn!(%error, "a relay may outlive its node");
        }
    }

    /// Returns once the record of an attempt is durable.
    async fn save(&self, attempt: Uuid) -> Result<(), LinkError> {
        let Some((record, write)) = self.store().begin_save(attempt) else { return Ok(()) };
        let result = write.await;
        self.store().end_save(attempt, record, result.is_ok());
        result.map_err(|error| {
            LinkError::unreachable(format!("cannot record the tunnels to {}: {error}", self.name))
        })
    }

    /// Removes the record of an attempt. If that fails, the next driver closes its tunnels again.
    pub(super) async fn forget(&self, attempt: Uuid) {
        let removal = self.store().remove(attempt);
        drop(removal.await);
    }

    /// Takes the record from the journal if its file is missing, as after a restored backup.
    pub(super) fn recover(&self, attempt: Uuid, lease: &LeaseFacts) {
        let mut store = self.store();
        if store.nodes().get(&attempt).is_none_or(|it| it.record.attempt.is_none())
            && let Some(record) = Record::of(lease)
        {
            store.put(attempt, record);
            self.wake.notify_one();
        }
    }

    /// Keeps the relays for those nodes of the first listing that have no record, as after a restore
    /// of an older journal. They may use any relay, and a new one would have another port.
    pub(super) fn share_relays<'a>(&self, running: impl Iterator<Item = (Uuid, &'a LeaseId)>) {
        let mut store = self.store();
        if self.is_listed.swap(true, Ordering::Relaxed) {
            return;
        }
        let nodes = store.nodes().iter().filter(|(id, _)| **id != super::gateway::OWNER);
        let relays = nodes.flat_map(|(_, node)| &node.record.from_node);
        let relays: BTreeMap<_, _> =
            relays.map(|relay| (relay.dir.clone(), relay.clone())).collect_tree();
        for (attempt, lease) in running.filter(|_| !relays.is_empty()) {
            if !store.nodes().contains_key(&attempt) {
                let (lease, from_node) = (Some(lease.clone()), relays.values().cloned().collect());
                store.put(attempt, Record { lease, from_node, ..Record::default() });
                self.wake.notify_one();
            }
        }
    }

    /// True if nodes that no listing has shown yet may use a relay of `attempt`.
    pub(super) fn may_share_relays(&self, attempt: Uuid) -> bool {
        !self.is_listed.load(Ordering::Relaxed)
            && self.store().get(attempt).is_some_and(|it| !it.from_node.is_empty())
    }

    /// Has [`Self::keep_open`] open what is recorded.
    pub(super) fn open_soon(&self) {
        self.wake.notify_one();
    }

    pub(super) fn attempt_of(&self, lease: &LeaseId) -> Option<Uuid> {
        let mut store = self.store();
        let found = store.nodes().iter().find(|(_, it)| it.record.lease.as_ref() == Some(lease));
        found.map(|(attempt, _)| *attempt)
    }

    /// Gives a port on the host a local port, unless it has one.
    pub(super) fn add_port(record: &mut Record, host: &str, port: u16) -> Result<(), LinkError> {
        if record.local_port(host, port).is_none() {
            let local = free_ports().find(|free| record.to_node.iter().all(|it| it.local != *free));
            let none = || LinkError::unreachable("no local port is free for a tunnel".to_owned());
            record.to_node.push(ToNode { local: local.ok_or_else(none)?, host: host.into(), port });
        }
        Ok(())
    }

    /// The address on `ip` at which an attempt reaches `target`, an address of this machine.
    pub(super) async fn route(
        &self,
        (run, attempt): (Uuid, Uuid),
        ip: IpAddr,
        target: SocketAddr,
    ) -> Result<SocketAddr, LinkError> {
        if let Some(neighbour) = self.neighbour(target).filter(|_| ip.is_loopback()) {
            return Ok(neighbour);
        }
        let is_for_agents = self.agent_listener() == Some(target);
        let link = &self.forwarder.link;
        let is_for_gateway = attempt == super::gateway::OWNER;
        let (dir, whose) = (link.dir().display(), if is_for_gateway { " gateway" } else { "" });
        let name = short_name(&format!("{run} {dir} {} {ip} {target}{whose}", self.name));
        let dir = format!("{}/tunnels/{name}", link.root().await?);
        let find = |record: &Record| record.from_node.iter().find(|it| it.dir == dir).cloned();
        // A relay that is being closed keeps its port for a moment, so it must not be joined.
        let closing = self.relays.lock().await;
        let shared = self.store().nodes().values().find_map(|node| find(&node.record));
        let (listen, run) = ((ip, 0).into(), (!is_for_gateway).then_some(run));
        let new = || FromNode { dir: dir.clone(), listen, target, is_for_agents, run };
        self.update(attempt, |record| {
            if find(record).is_none() {
                record.from_node.push(shared.map_or_else(new, |shared| FromNode { run, ..shared }));
            }
            Ok(())
        })
        .await?;
        drop(closing);
        self.set_abandoned(attempt, false).await;
        if let Err(error) = self.open(attempt).await {
            self.set_abandoned(attempt, !is_for_gateway).await;
            return Err(error);
        }
        let opened = self.store().get(attempt).as_ref().and_then(find);
        opened.map(|it| it.listen).ok_or_else(|| self.forwarder.broken())
    }

    /// The address of this machine at which the driver listens for agents. A name, or an address
    /// that is not this machine's, was chosen for nodes to use as it is.
    pub(super) fn agent_listener(&self) -> Option<SocketAddr> {
        let mut driver: SocketAddr = self.secrets.grants()?.address().parse().ok()?;
        UdpSocket::bind((driver.ip(), 0)).ok()?;
        if driver.ip().is_unspecified() {
            driver.set_ip(Ipv4Addr::LOCALHOST.into());
        }
        Some(driver)
    }

    /// Points a tunnel that another machine's driver has recorded to this driver's listener.
    fn retarget(&self, tunnel: &mut FromNode) -> Result<(), LinkError> {
        if tunnel.is_for_agents && self.forwarder.link.documents().is_shared() {
            let early = || LinkError::unusable("the listener for agents is not open".to_owned());
            self.secrets.grants().ok_or_else(early)?;
            tunnel.target = self.agent_listener().unwrap_or(tunnel.target);
        }
        Ok(())
    }

    /// The address behind `target` if that is a tunnel to this host, which needs no detour.
    fn neighbour(&self, target: SocketAddr) -> Option<SocketAddr> {
        let mut store = self.store();
        let mut all = store.nodes().values().flat_map(|node| &node.record.to_node);
        let found = all.find(|it| it.local == target.port() && target.ip().is_loopback())?;
        Some((found.host.parse::<IpAddr>().ok()?, found.port).into())
    }

    /// Opens those tunnels of an attempt that are not open.
    pub(super) async fn open(&self, attempt: Uuid) -> Result<(), LinkError> {
        let has_tunnels = self.store().get(attempt).is_some_and(|record| record.has_tunnels());
        if !has_tunnels || IS_PREVIEW.load(Ordering::Relaxed) {
            return Ok(());
        }
        // Before the lock, so that callers share the failure of one login.
        if self.open_since(attempt, &self.forwarder.connect().await?).is_some() {
            return Ok(());
        }
        let mut relays = self.relays.lock().await;
        let Some(mut record) = self.store().get(attempt) else {
            self.disconnect_if_unused().await;
            return Ok(());
        };
        self.save(attempt).await?;
        let connection = self.forwarder.connect().await?;
        // Another caller may have opened them meanwhile. A new time would void a probe in progress.
        if self.open_since(attempt, &connection).is_some() {
            return Ok(());
        }
        for tunnel in &record.to_node {
            let refused = |_: &str| {
                let (port, name) = (tunnel.local, &self.name);
                format!(
                    "cannot listen on {LOOPBACK}:{port} for a tunnel to {name}; stop the program \
                     that uses this port, or replace the node"
                )
            };
            self.forwarder.add(&tunnel.forwarding(), refused).await?;
        }
        for tunnel in &mut record.from_node {
            self.retarget(tunnel)?;
            tunnel.listen = match relays.get(&tunnel.dir).filter(|(on, _)| *on == connection) {
                Some((_, listen)) => *listen,
                None => self.open_relay(tunnel, &connection).await?,
            };
            relays.insert(tunnel.dir.clone(), (connection.clone(), tunnel.listen));
        }
        if !self.store().nodes().contains_key(&attempt) {
            self.disconnect_if_unused().await;
            return Ok(());
        }
        self.update(attempt, |now| {
            now.from_node.iter_mut().zip(&record.from_node).for_each(|(a, b)| a.clone_from(b));
            Ok(())
        })
        .await?;
        if let Some(node) = self.store().nodes().get_mut(&attempt)
            && node.record.to_node == record.to_node
            && node.record.from_node == record.from_node
        {
            node.open = Some((connection, Instant::now()));
        }
        self.wake.notify_one();
        Ok(())
    }

    /// The directories of the relays that were opened.
    pub(super) async fn open_relays(&self) -> Vec<String> {
        self.relays.lock().await.keys().cloned().collect()
    }

    /// Has the relays in `dirs` started again, because they were killed or removed.
    pub(super) async fn note_dead_relays(&self, dirs: &[String]) {
        let mut relays = self.relays.lock().await;
        let mut forwardings = Vec::new();
        for node in self.store().nodes().values_mut() {
            for tunnel in node.record.from_node.iter().filter(|tunnel| dirs.contains(&tunnel.dir)) {
                node.open = None;
                forwardings.extend(relays.remove(&tunnel.dir).map(|(connection, _)| {
                    (tunnel.forwarding(&connection), format!("{}/{connection}", tunnel.dir))
                }));
            }
        }
        for (forwarding, socket) in forwardings {
            self.forwarder.remove(&forwarding).await;
            // sshd does not replace a socket.
            if let Err(error) =
                self.forwarder.link.run(&["rm", "-f", "--", &socket], Stdio::null()).await
            {
                tracing::debug!(%error, "cannot remove the socket of a relay");
            }
        }
    }

    fn open_since(&self, attempt: Uuid, connection: &str) -> Option<Instant> {
        let mut store = self.store();
        let (on, since) = store.nodes().get(&attempt)?.open.as_ref()?;
        (on == connection).then_some(*since)
    }

    /// Starts the relay of a tunnel unless it runs, and connects it to this machine.
    async fn open_relay(
        &self,
        tunnel: &FromNode,
        connection: &str,
    ) -> Result<SocketAddr, LinkError> {
        let (link, name) = (&self.forwarder.link, &self.name);
        let (binary, listen) = (link.ensure_binary().await?, tunnel.listen.to_string());
        let destination = tunnel.run.map(|run| format!("{run} {}", tunnel.target));
        let mut argv = vec![binary.as_str(), "relay", &tunnel.dir, &listen, connection];
        argv.extend(destination.as_deref());
        let output = link.run(&argv, Stdio::null()).await?;
        let text = String::from_utf8_lossy(&output.stdout);
        let address = text.lines().last().and_then(|line| line.parse().ok());
        let address = address.filter(|_| output.status.success()).ok_or_else(|| {
            let why = complaint(&output);
            LinkError::unusable(format!("cannot listen on {listen} of {name} for a tunnel ({why})"))
        })?;
        let refused = |why: &str| {
            format!(
                "{name} refused a tunnel to this machine ({why}); its sshd must allow \
                 AllowStreamLocalForwarding, and `remote_dir` must be shorter than 64 bytes"
            )
        };
        self.forwarder.add(&tunnel.forwarding(connection), refused).await?;
        Ok(address)
    }

    /// Closes the tunnels that only this attempt uses, and forgets it.
    pub(super) async fn close(&self, attempt: Uuid) -> Result<(), LinkError> {
        if !self.store().nodes().contains_key(&attempt) || IS_PREVIEW.load(Ordering::Relaxed) {
            return Ok(());
        }
        let mut relays = self.relays.lock().await;
        let mut record = self.store().get(attempt).unwrap_or_default();
        for (_, other) in self.store().nodes().iter().filter(|(id, _)| **id != attempt) {
            record
                .from_node
                .retain(|ours| other.record.from_node.iter().all(|it| it.dir != ours.dir));
        }
        let connection = self.forwarder.connection().await;
        for tunnel in &record.from_node {
            // A relay exits when its directory is gone.
            self.forwarder.link.run(&["rm", "-rf", "--", &tunnel.dir], Stdio::null()).await?;
            relays.remove(&tunnel.dir);
            if let Some(connection) = &connection {
                self.forwarder.remove(&tunnel.forwarding(connection)).await;
            }
        }
        for tunnel in record.to_node.iter().filter(|_| connection.is_some()) {
            self.forwarder.remove(&tunnel.forwarding()).await;
        }
        // The record goes last, so that a driver that is killed here leaves no connection behind.
        if self.attempts_with_tunnels().iter().all(|other| *other == attempt) {
            self.forwarder.disconnect().await;
        }
        self.forget(attempt).await;
        Ok(())
    }

    /// Closes every tunnel of a machine that is about to be destroyed, without reaching it.
    pub(super) async fn close_all(&self) {
        let attempts: Vec<_> = self.store().nodes().keys().copied().collect();
        for attempt in attempts {
            self.forget(attempt).await;
        }
        self.forwarder.disconnect().await;
    }

    async fn disconnect_if_unused(&self) {
        if self.attempts_with_tunnels().is_empty() {
            self.forwarder.disconnect().await;
        }
    }

    pub(super) fn attempts_with_tunnels(&self) -> Vec<Uuid> {
        let mut store = self.store();
        store.nodes().iter().filter(|(_, it)| it.record.has_tunnels()).map(|(id, _)| *id).collect()
    }

    /// Checks that the tunnels of an attempt have been open from `since` until now.
    pub(super) async fn check_open(&self, attempt: Uuid, since: Instant) -> Result<(), LinkError> {
        if self.store().get(attempt).is_none_or(|record| record.to_node.is_empty()) {
            return Ok(());
        }
        let opened = self.forwarder.connection().await.and_then(|it| self.open_since(attempt, &it));
        opened.filter(|opened| *opened <= since).map(drop).ok_or_else(|| self.forwarder.broken())
    }

    /// Checks, after a failed probe, that the host's sshd did not refuse the tunnel.
    pub(super) async fn check_forwarding(&self) -> Result<(), LinkError> {
        let mut state = self.forwarding.lock().await;
        let asks = match *state {
            Forwarding::Unknown => {
                *state = Forwarding::Suspected(Instant::now());
                false
            }
            Forwarding::Suspected(since) => since.elapsed() > SUSPECT_AFTER,
            Forwarding::Refused(at) => at.elapsed() > REFUSAL_LASTS,
            Forwarding::Allowed => false,
        };
        if asks {
            self.ask_sshd(&mut state).await;
        }
        if !matches!(*state, Forwarding::Refused(_)) {
            return Ok(());
        }
        Err(LinkError::unusable(format!(
            "the sshd of {} forbids forwarding; set `AllowTcpForwarding yes` there and reload it, or \
             use `addresses = \"direct\"`",
            self.name
        )))
    }

    /// Whether the host's sshd forwards connections to its ports. `None` while it is not connected.
    pub(super) async fn forwards(&self) -> Option<bool> {
        let mut state = self.forwarding.lock().await;
        let is_accepted = self.forwarder.accepts_remote_forwarding().await?;
        if is_accepted && !matches!(*state, Forwarding::Refused(_)) {
            return Some(true);
        }
        self.ask_sshd(&mut state).await
    }

    /// Returns whether it forwards, if it has answered.
    async fn ask_sshd(&self, state: &mut Forwarding) -> Option<bool> {
        let was_refused = matches!(state, Forwarding::Refused(_));
        // If there is no answer, the next login must not follow at once.
        *state = if was_refused {
            Forwarding::Refused(Instant::now())
        } else {
            Forwarding::Suspected(Instant::now() + REFUSAL_LASTS)
        };
        let is_refused = self.forwarder.is_prohibited().await?;
        *state = if is_refused { Forwarding::Refused(Instant::now()) } else { Forwarding::Allowed };
        if was_refused && !is_refused {
            // A connection keeps the settings that sshd had at its login.
            self.forwarder.disconnect().await;
        }
        Some(!is_refused)
    }

    /// Checks that the host answers. Callers that wait for a check share its result.
    pub(super) async fn check_host(&self) -> Result<(), LinkError> {
        let asked = Instant::now();
        let mut last = self.round_trip.lock().await;
        if let Some((_, result)) = last.as_ref().filter(|(at, _)| *at > asked) {
            return result.clone();
        }
        let result = self.forwarder.round_trip().await;
        *last = Some((Instant::now(), result.clone()));
        result
    }

    /// Opens all recorded tunnels, and again whenever the connection breaks. It never returns.
    pub(super) async fn keep_open(self: Arc<Self>) {
        let ([first, longest], mut reported) = (PAUSES, None);
        let mut pause = first;
        loop {
            let Err(error) = self.open_all().await else {
                (pause, reported) = (first, None);
                let is_needed = !self.attempts_with_tunnels().is_empty();
                tokio::select! {
                    () = self.wake.notified() => {}
                    () = self.forwarder.closed(), if is_needed => {}
                }
                sleep(first).await;
                continue;
            };
            if reported.replace(error.kind) != Some(error.kind) {
                tracing::warn!(host = self.name, %error, "cannot open tunnels; retrying");
            }
            // Hosts ban an address that keeps failing to log in.
            let is_refused = matches!(error.kind, LinkErrorKind::Denied | LinkErrorKind::HostKey);
            let usual = if is_refused { pause * 8 } else { pause };
            sleep(self.forwarder.link.pause_before_retry(usual)).await;
            pause = longest.min(pause * 2);
        }
    }

    pub(super) async fn open_all(&self) -> Result<(), LinkError> {
        self.store().refresh();
        let mut result = Ok(());
        for attempt in self.attempts_with_tunnels() {
            match self.open(attempt).await {
                Ok(()) => {}
                Err(error) if error.kind == LinkErrorKind::Unusable => result = Err(error),
                Err(error) => return Err(error),
            }
        }
        result
    }
}
