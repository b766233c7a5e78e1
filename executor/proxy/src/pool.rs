//! Picks a node for each connection in turn, and counts the connections that a drain waits for.

use std::{
    any::Any,
    collections::BTreeMap,
    hash::{BuildHasher as _, RandomState},
    io,
    sync::{
        Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};

use executor_kit::probe::{Target, is_loopback};
use reconciler_model::{id::Uuid, tree::CollectTree as _};
use tokio::{
    io::AsyncWriteExt as _,
    net::TcpStream,
    sync::Notify,
    time::{Instant, sleep, timeout},
};

use super::{
    listeners::keep_alive,
    log::log,
    protocol::{DrainLimits, Route, Table},
    upstream::{Upstream, Way, proxy_header},
};

/// How long a node may take to accept a connection. It allows one retransmission.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// How long other nodes are preferred to one that refused a connection.
const AVOID_FOR: Duration = Duration::from_millis(500);
/// The first and the longest pause while no node accepts a connection.
const PAUSES: (Duration, Duration) = (Duration::from_millis(5), Duration::from_millis(100));
/// How often a drain checks for open connections.
const DRAIN_POLL: Duration = Duration::from_millis(10);

/// A node that is or was in the table.
pub struct Node {
    pub route: Route,
    /// The way to its host, if that is another one.
    pub way: Option<Arc<dyn Way>>,
    /// What a user of the pool keeps for it, such as idle connections.
    kept: OnceLock<Box<dyn Any + Send + Sync>>,
    target: Target,
    is_local: bool,
    /// The connections that a drain waits for.
    holds: AtomicUsize,
    /// Each of those that may never end by itself has a clone.
    streams: Arc<()>,
    /// When it left the table. If it returns, it is a new `Node`.
    retired_at: OnceLock<Instant>,
    /// Notified when it is retired, and when its connections should check their silence.
    pub(super) woken: Notify,
    /// False until a connection is known to get past the node's relay, and again after a refusal.
    proven: AtomicBool,
    /// When it last refused a connection, unless it has accepted one since.
    refused_at: Mutex<Option<Instant>>,
}

/// A connection's claim on a node. A drain waits for it while it is active.
pub struct Hold {
    pub node: Arc<Node>,
    is_active: bool,
    is_stream: bool,
    /// Its clone of the node's `streams`, while it is an active stream.
    stream: Option<Arc<()>>,
}

#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
struct Nodes {
    serving: Vec<Arc<Node>>,
    /// Nodes that left the table and may still have connections.
    retired: Vec<Weak<Node>>,
    next: usize,
    is_random: bool,
    /// The attempts that are picked only if no other node is healthy.
    withheld: Vec<Uuid>,
    wait: Duration,
    proxy_protocol: bool,
    idle_timeout: Option<Duration>,
    /// The number of accepted connections that wait for a descriptor.
    starved: usize,
    is_waking: bool,
    /// Each connection that waits for a node has a clone.
    waiting: Arc<()>,
    /// True if a connection has asked for a node since the load was last taken.
    was_used: bool,
}

/// The nodes of the service.
#[derive(Default)]
pub struct Pool(Mutex<Nodes>);

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Pool {
    /// Sends new connections to the nodes of `table` only.
    pub(super) fn replace(&self, table: &Table) {
        self.replace_with(table, |_| None);
    }

    /// Likewise, where `way_of` gives the way to another host.
    pub fn replace_with(&self, table: &Table, way_of: impl Fn(&str) -> Option<Arc<dyn Way>>) {
        let mut nodes = locked(&self.0);
        let mut old: BTreeMap<_, _> =
            nodes.serving.drain(..).map(|node| (key(&node.route), node)).collect_tree();
        let before = old.len();
        let new = |route: &Route| Node::new(route, route.via.as_deref().and_then(&way_of));
        let keep_or_add = |route| old.remove(&key(route)).unwrap_or_else(|| new(route));
        nodes.serving = table.nodes.iter().map(keep_or_add).collect();
        nodes.wait = Duration::from_millis(table.wait_ms);
        nodes.proxy_protocol = table.proxy_protocol;
        nodes.is_waking = table.is_waking;
        nodes.idle_timeout = table.idle_ms.map(Duration::from_millis);
        let has_changed = !old.is_empty() || before != table.nodes.len();
        nodes.retired.retain(|node| node.strong_count() > 0);
        for node in old.into_values() {
            node.retired_at.get_or_init(Instant::now);
            node.woken.notify_waiters();
            nodes.retired.push(Arc::downgrade(&node));
        }
        drop(nodes);
        if has_changed {
            log(format_args!("nodes in the table: {}", table.nodes.len()));
        }
    }

    /// Picks nodes at random instead of in turn. In turn, a client that repeats a sequence of requests
    /// may always get the same node for the same path.
    pub fn set_random(&self, is_random: bool) {
        locked(&self.0).is_random = is_random;
    }

    /// Keeps connections away from these attempts, for as long as another node is healthy.
    pub fn withhold(&self, attempts: Vec<Uuid>) {
        locked(&self.0).withheld = attempts;
    }

    /// The idle timeout, and whether a connection waits for a descriptor.
    pub(super) fn limits(&self) -> (Option<Duration>, bool) {
        let nodes = locked(&self.0);
        (nodes.idle_timeout, nodes.starved > 0)
    }

    /// Counts a connection as waiting for a descriptor until the result is dropped.
    pub(super) fn starve(&self) -> Starved<'_> {
        locked(&self.0).starved += 1;
        Starved(self)
    }

    /// Makes every connection check its silence, if there is an idle timeout.
    pub fn wake_if_limited(&self) {
        if self.limits().0.is_some() {
            self.wake();
        }
    }

    /// Makes every connection check how long it has been silent.
    pub(super) fn wake(&self) {
        let serving = locked(&self.0).serving.clone();
        for node in serving {
            node.woken.notify_waiters();
        }
    }

    pub fn is_empty(&self) -> bool {
        locked(&self.0).serving.is_empty()
    }

    /// The number of connections that are open or wait for a node. It is at least 1 if there was
    /// any since the last call, however short.
    pub fn take_load(&self) -> u64 {
        let mut nodes = locked(&self.0);
        let all =
            nodes.serving.iter().cloned().chain(nodes.retired.iter().filter_map(Weak::upgrade));
        let open: usize = all.map(|node| node.holds.load(Ordering::SeqCst)).sum();
        let load = open + Arc::strong_count(&nodes.waiting) - 1;
        (load as u64).max(std::mem::take(&mut nodes.was_used).into())
    }

    /// The nodes of the table.
    pub fn nodes(&self) -> Vec<Arc<Node>> {
        locked(&self.0).serving.clone()
    }

    /// True if there are nodes, and all are on hosts that do not answer.
    pub fn is_cut_off(&self) -> bool {
        let nodes = locked(&self.0);
        !nodes.serving.is_empty() && nodes.serving.iter().all(|node| node.is_cut_off())
    }

    /// Waits until the retired nodes of `attempt`, or all of them, have no active connection or
    /// have reached `limits`. Returns the number of connections that are still active.
    pub async fn drained(&self, attempt: Option<Uuid>, limits: DrainLimits) -> usize {
        let mut nodes: Vec<_> = locked(&self.0).retired.iter().filter_map(Weak::upgrade).collect();
        nodes.retain(|node| attempt.is_none_or(|attempt| attempt == node.route.attempt));
        let mut left = 0;
        for node in nodes {
            let open = || node.holds.load(Ordering::SeqCst);
            let has_only_streams = || open() < Arc::strong_count(&node.streams);
            let limit = || if has_only_streams() { limits.of_streams() } else { limits.longest() };
            while open() > 0 && node.retired_at.get().is_some_and(|at| at.elapsed() < limit()) {
                sleep(DRAIN_POLL).await;
            }
            log(format_args!("{} is drained; connections left: {}", node.route.name, open()));
            left += open();
        }
        left
    }

    /// Connects `client` to the next node that accepts, within the table's wait.
    pub(super) async fn connect(&self, client: &TcpStream) -> Option<(Upstream, Hold)> {
        let connect = |node: Arc<Node>| async move {
            let mut stream = node.connect().await?;
            if locked(&self.0).proxy_protocol
                && let (Ok(from), Ok(to)) = (client.peer_addr(), client.local_addr())
            {
                stream.write_all(proxy_header(from, to).as_bytes()).await?;
            }
            Ok(stream)
        };
        self.try_nodes(Duration::MAX, connect).await
    }

    /// Calls `connect` for one node after the other until it succeeds. Returns `None` if it does not
    /// within the table's wait, or within `wait_max`. The start of a first node comes on top of both.
    pub async fn try_nodes<T, F: Future<Output = io::Result<T>>>(
        &self,
        wait_max: Duration,
        connect: impl Fn(Arc<Node>) -> F,
    ) -> Option<(T, Hold)> {
        let (mut began, mut pause, mut was_waking) = (Instant::now(), PAUSES.0, false);
        loop {
            let (count, wait, is_waking) = {
                let mut nodes = locked(&self.0);
                nodes.was_used = true;
                (nodes.serving.len(), nodes.wait, nodes.is_waking)
            };
            let wait = if is_waking { wait } else { wait.min(wait_max) };
            if std::mem::replace(&mut was_waking, is_waking) && !is_waking {
                began = Instant::now();
            }
            for _ in 0..count {
                let Some(hold) = self.pick() else { break };
                match connect(Arc::clone(&hold.node)).await {
                    Ok(stream) => return Some((stream, hold)),
                    Err(error) => hold.node.note_refusal(&error),
                }
                if began.elapsed() > wait.max(CONNECT_TIMEOUT * 2) {
                    return None;
                }
            }
            if began.elapsed() >= wait {
                return None;
            }
            let _waiting = Arc::clone(&locked(&self.0).waiting);
            sleep(pause).await;
            pause = (pause * 2).min(PAUSES.1);
        }
    }

    /// The hold is taken under the lock, so a drain that follows a new table sees it.
    fn pick(&self) -> Option<Hold> {
        let mut nodes = locked(&self.0);
        let count = nodes.serving.len();
        if nodes.is_random {
            nodes.next = usize::try_from(RandomState::new().hash_one(()) >> 32).unwrap_or_default();
        }
        let first = nodes.next.checked_rem(count)?;
        let is_healthy = |at: &usize| {
            let node = &nodes.serving[*at];
            locked(&node.refused_at).is_none_or(|at| at.elapsed() >= AVOID_FOR)
                && !node.is_cut_off()
        };
        let healthy = || (first..count).chain(0..first).filter(is_healthy);
        let is_offered = |at: &usize| !nodes.withheld.contains(&nodes.serving[*at].route.attempt);
        let at = healthy().find(is_offered).or_else(|| healthy().next()).unwrap_or(first);
        nodes.next = at + 1;
        Some(Hold::of(Arc::clone(&nodes.serving[at])))
    }

    /// Picks the node of `attempt` out of turn, if it is in the table and its host answers.
    pub fn hold(&self, attempt: Uuid) -> Option<Hold> {
        let mut nodes = locked(&self.0);
        nodes.was_used = true;
        let node = nodes.serving.iter().find(|node| node.route.attempt == attempt)?;
        (!node.is_cut_off()).then(|| Hold::of(Arc::clone(node)))
    }
}

/// See [`Pool::starve`].
pub(super) struct Starved<'a>(&'a Pool);

impl Drop for Starved<'_> {
    fn drop(&mut self) {
        locked(&self.0.0).starved -= 1;
    }
}

fn key(route: &Route) -> (Uuid, String, u16, Option<String>) {
    (route.attempt, route.host.clone(), route.port, route.via.clone())
}

impl Node {
    pub fn new(route: &Route, way: Option<Arc<dyn Way>>) -> Arc<Self> {
        Arc::new(Self {
            way,
            kept: OnceLock::new(),
            route: route.clone(),
            target: Target::either_loopback(&route.host, route.port),
            is_local: is_loopback(&route.host),
            holds: AtomicUsize::new(0),
            streams: Arc::default(),
            retired_at: OnceLock::new(),
            woken: Notify::new(),
            proven: AtomicBool::new(route.probed),
            refused_at: Mutex::new(None),
        })
    }

    pub fn is_retired(&self) -> bool {
        self.retired_at.get().is_some()
    }

    pub fn is_cut_off(&self) -> bool {
        self.way.as_ref().is_some_and(|way| way.is_down())
    }

    /// The value that is kept with the node. `None` if an earlier call asked for another type.
    pub fn kept<T: Any + Default + Send + Sync>(&self) -> Option<&T> {
        self.kept.get_or_init(|| Box::new(T::default())).downcast_ref()
    }

    pub(super) const fn has_relay(&self) -> bool {
        self.route.relay_ms.is_some()
    }

    /// Prefers other nodes for a while.
    pub fn note_refusal(&self, error: &io::Error) {
        self.proven.store(false, Ordering::Relaxed);
        if locked(&self.refused_at).replace(Instant::now()).is_none() {
            log(format_args!("cannot connect to {} at {}: {error}", self.route.name, self.target));
        }
    }

    pub async fn connect(&self) -> io::Result<Upstream> {
        if self.route.via.is_some() {
            let way = self.way.as_ref().ok_or(io::ErrorKind::HostUnreachable)?;
            let stream = way.connect(&self.route).await?;
            *locked(&self.refused_at) = None;
            return Ok(Upstream::Passed(stream));
        }
        let (stream, _) = timeout(CONNECT_TIMEOUT, self.target.connect()).await??;
        // A relay accepts even if nothing listens behind it, and then closes the connection. Until
        // it has had the time to do so, the client's bytes are held back, so that none is lost.
        if let Some(relay) = self.route.relay_ms.filter(|_| !self.proven.load(Ordering::Relaxed)) {
            let peeked = timeout(Duration::from_millis(relay), stream.peek(&mut [0])).await;
            if matches!(peeked, Ok(Ok(0) | Err(_))) {
                return Err(io::Error::other("nothing listens behind the published port"));
            }
            self.proven.store(true, Ordering::Relaxed);
        }
        *locked(&self.refused_at) = None;
        stream.set_nodelay(true)?;
        // The end of a process on this machine always closes its connections.
        if !self.is_local {
            keep_alive(&stream)?;
        }
        Ok(Upstream::Tcp(stream))
    }
}

impl Hold {
    /// An active claim on `node`.
    pub fn of(node: Arc<Node>) -> Self {
        let mut hold = Self { node, is_active: false, is_stream: false, stream: None };
        hold.set_active(true);
        hold
    }

    /// Marks a connection that may never end by itself, such as a WebSocket.
    pub fn set_stream(&mut self) {
        self.is_stream = true;
        self.set_active(self.is_active);
    }

    pub(super) fn set_active(&mut self, is_active: bool) {
        // The streams must never outnumber their holds, or a request would be taken for one of them.
        self.stream = None;
        match (std::mem::replace(&mut self.is_active, is_active), is_active) {
            (false, true) => self.node.holds.fetch_add(1, Ordering::SeqCst),
            (true, false) => self.node.holds.fetch_sub(1, Ordering::SeqCst),
            (true, true) | (false, false) => 0,
        };
        self.stream = (is_active && self.is_stream).then(|| Arc::clone(&self.node.streams));
    }
}

impl Drop for Hold {
    fn drop(&mut self) {
        self.set_active(false);
    }
}
