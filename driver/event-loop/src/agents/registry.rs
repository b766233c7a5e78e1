//! The agents that are connected, joining or disconnected.
//!
//! None of this is stored: an agent that reconnects repeats everything that a driver needs to know.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    path::PathBuf,
    time::Duration,
};

use checkpoint::store::Ticket;
use driver_config::AgentListenConfig;
use driver_mailbox::agent::{AgentCommand, JoinRequest, ListenRequest};
use executor_util::deadline_map::DeadlineMap;
use reconciler_core::{
    id::{AgentSeal, AttemptId, Generation, LogicalNodeId, SessionId, Uuid},
    redact::Redacted,
};
use tokio::{
    sync::{mpsc, oneshot},
    time::Instant,
};

/// The interval between heartbeats.
pub(super) const HEARTBEAT: Duration = Duration::from_secs(5);
/// How long an agent may be disconnected before it counts as lost. This is slightly more than its
/// longest reconnect delay.
pub(super) const LOST_AFTER: Duration = Duration::from_secs(15);
/// How long a join request may wait for its node's start to finish.
pub(super) const JOIN_WAIT: Duration = Duration::from_secs(30);
/// The delay before another attempt to start the listener.
pub(super) const LISTEN_RETRY: Duration = Duration::from_secs(5);
/// How long passes wait for the listener to start. A node that starts earlier would get no address
/// or token for its agent.
pub(super) const LISTEN_WAIT: Duration = Duration::from_secs(2);
/// Added to the sequence numbers of an agent's reports. They start again with each agent, and must
/// sort after the provider's.
pub(super) const SEQ_BASE: u64 = 1 << 32;

/// A connected agent.
#[derive(Debug)]
pub(crate) struct AgentConnection {
    pub(super) slot: LogicalNodeId,
    pub(super) attempt: AttemptId,
    pub(super) session: SessionId,
    /// Distinguishes this agent from others that have the same token.
    pub(super) seal: AgentSeal,
    pub(super) connection: u64,
    /// True if the agent supports probe options.
    pub(super) probe_options: bool,
    pub(super) to: mpsc::UnboundedSender<AgentCommand>,
    /// The last lines of the workload's output.
    pub(super) output: Vec<Redacted>,
}

/// An agent whose connection has closed.
#[derive(Clone, Debug)]
pub(super) struct Disconnected {
    pub(super) slot: LogicalNodeId,
    pub(super) attempt: AttemptId,
    pub(super) session: SessionId,
}

/// The state of the agent listener.
#[derive(Clone, Copy, Debug)]
pub(super) enum ListenerState {
    /// Not running. It may be started from this time on.
    Stopped(Instant),
    /// Starting. Passes wait for it until this time.
    Starting(Instant),
    Running,
}

/// Tracks agents from their join request until their workload exits.
#[derive(Debug)]
pub(crate) struct Agents {
    /// `None` if this driver accepts no agents.
    pub(super) config: Option<AgentListenConfig>,
    /// The file with the listener's key and certificate.
    pub(super) identity: PathBuf,
    /// Asks the API server to start the listener.
    pub(super) listen_requests: Option<mpsc::UnboundedSender<ListenRequest>>,
    pub(super) listener: ListenerState,
    /// Dropping this closes the listener.
    pub(super) keep_open: Option<oneshot::Sender<()>>,
    /// Whether a generation needs the listener, cached to avoid scanning the run in each step.
    pub(super) needed_in: Option<(Generation, bool)>,
    /// Connected agents, by attempt.
    pub(super) connected: BTreeMap<Uuid, AgentConnection>,
    /// Attempts whose agent reported an exit that is not journaled yet.
    pub(super) exiting: BTreeSet<Uuid>,
    /// Join requests that cannot be decided yet, by slot and connection.
    pub(super) waiting: DeadlineMap<(LogicalNodeId, u64), JoinRequest>,
    /// Join requests that are accepted once their seal is journaled, by attempt.
    pub(super) joining: BTreeMap<Uuid, JoinRequest>,
    /// Joining attempts whose seal is not folded yet.
    pub(super) unfolded: Vec<Uuid>,
    /// Joining attempts whose seal is in a commit that has no result yet.
    pub(super) uncommitted: VecDeque<(Ticket, Uuid)>,
    /// Disconnected agents, by attempt, until they count as lost.
    pub(super) disconnected: DeadlineMap<Uuid, Disconnected>,
}

impl Agents {
    /// Sets the channel on which the API server takes requests to listen.
    pub(crate) fn set_listener(&mut self, requests: mpsc::UnboundedSender<ListenRequest>) {
        self.listen_requests = Some(requests);
    }

    /// The connection of the agent that joined `session` of `attempt`.
    pub(crate) fn connection(&self, attempt: Uuid, session: SessionId) -> Option<&AgentConnection> {
        self.connected.get(&attempt).filter(|agent| agent.session == session)
    }

    /// False if the agent of `attempt` is connected and too old to support probe options.
    pub(crate) fn supports_probe_options(&self, attempt: Uuid) -> bool {
        self.connected.get(&attempt).is_none_or(|agent| agent.probe_options)
    }

    /// Extends every timeout after the driver was paused.
    pub(crate) fn postpone(&mut self, by: Duration) {
        self.disconnected.postpone(by);
        self.waiting.postpone(by);
    }

    pub(crate) fn new(config: Option<AgentListenConfig>, identity: PathBuf) -> Self {
        Self {
            config,
            identity,
            listen_requests: None,
            listener: ListenerState::Stopped(Instant::now()),
            keep_open: None,
            needed_in: None,
            connected: BTreeMap::new(),
            exiting: BTreeSet::new(),
            waiting: DeadlineMap::new(),
            joining: BTreeMap::new(),
            unfolded: Vec::new(),
            uncommitted: VecDeque::new(),
            disconnected: DeadlineMap::new(),
        }
    }

    /// The agent of `attempt`, unless a newer connection has replaced `connection`.
    pub(super) fn current_connection(
        &mut self,
        attempt: Uuid,
        connection: u64,
    ) -> Option<&mut AgentConnection> {
        self.connected.get_mut(&attempt).filter(|agent| agent.connection == connection)
    }

    /// If the listener is starting, the time until which passes wait for it.
    pub(crate) fn listener_starting_until(&self) -> Option<Instant> {
        match self.listener {
            ListenerState::Starting(until) => Some(until).filter(|until| *until > Instant::now()),
            ListenerState::Stopped(_) | ListenerState::Running => None,
        }
    }

    /// When the next timeout expires.
    pub(crate) fn next_at(&self) -> Option<Instant> {
        let times = [self.waiting.next_at(), self.disconnected.next_at()];
        times.into_iter().flatten().min()
    }
}

impl AgentConnection {
    /// Sends a command. Nothing happens if the agent has disconnected.
    pub(crate) fn send(&self, command: AgentCommand) {
        drop(self.to.send(command));
    }
}
