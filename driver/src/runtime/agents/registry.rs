//! The agents that the loop hears: who is there, who knocks, who is missed, and what was asked of them.
//!
//! What is heard turns into the same facts that providers and probes give (`hearing`); nothing here is kept on disk,
//! since an agent that comes back says anew what a driver must know.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    path::PathBuf,
    time::Duration,
};

use checkpoint::store::Ticket;
use reconciler_core::{
    id::{AgentSeal, AttemptId, Generation, LogicalNodeId, SessionId, Uuid},
    redact::Redacted,
};
use tokio::{sync::mpsc, time::Instant};

use crate::{
    config::sections::agent::AgentListenConfig,
    mailbox::agent::{AgentCommand, JoinRequest, ListenRequest},
    util::deadline_map::DeadlineMap,
};

/// How far apart heartbeats are.
pub(super) const HEARTBEAT: Duration = Duration::from_secs(5);
/// How long an agent may be away before that is noted: as long as its longest pause between two tries, and a little.
pub(super) const MISSED_AFTER: Duration = Duration::from_secs(15);
/// How long an agent whose start is still under way waits at the door.
pub(super) const KNOCK_TIME: Duration = Duration::from_secs(30);
/// Time between two tries to open the door.
pub(super) const OPEN_AGAIN: Duration = Duration::from_secs(5);
/// How long passes wait for a door that is being opened: what is started meanwhile would have nothing to tell its agent.
pub(super) const DOOR_TIME: Duration = Duration::from_secs(2);
/// What is added to the numbers of an agent's reports: they follow all those of the provider's, and their count starts
/// anew with each agent.
pub(super) const SEQ_BASE: u64 = 1 << 32;

/// An agent that is there.
#[derive(Debug)]
pub(crate) struct Seat {
    pub(super) slot: LogicalNodeId,
    pub(super) attempt: AttemptId,
    pub(super) session: SessionId,
    /// What tells it from any other.
    pub(super) seal: AgentSeal,
    pub(super) connection: u64,
    /// True if it runs probes with options.
    pub(super) probe_options: bool,
    pub(super) to: mpsc::UnboundedSender<AgentCommand>,
    /// What its workload wrote last.
    pub(super) output: Vec<Redacted>,
}

/// An agent that was there and is not.
#[derive(Clone, Debug)]
pub(super) struct Missed {
    pub(super) slot: LogicalNodeId,
    pub(super) attempt: AttemptId,
    pub(super) session: SessionId,
}

/// Whether agents can come.
#[derive(Clone, Copy, Debug)]
pub(super) enum Entrance {
    /// They cannot; from then on it is tried to open it.
    Shut(Instant),
    /// It is being opened; passes wait for it until then.
    Opening(Instant),
    /// They can.
    Open,
}

/// All that is known of agents.
#[derive(Debug)]
pub(crate) struct Agents {
    /// Where to listen, if this driver does at all.
    pub(super) place: Option<AgentListenConfig>,
    /// Where the identity is kept.
    pub(super) identity: PathBuf,
    /// Where doors are opened and served.
    pub(super) doors: Option<mpsc::UnboundedSender<ListenRequest>>,
    pub(super) entrance: Entrance,
    /// The generation of which no group joins by agents.
    pub(super) unasked: Option<Generation>,
    /// By attempt.
    pub(super) seats: BTreeMap<Uuid, Seat>,
    /// By attempt: who said that its workload ended, until that is written down.
    pub(super) leaving: BTreeSet<Uuid>,
    /// Who waits at the door, by slot and connection.
    pub(super) waiting: DeadlineMap<(LogicalNodeId, u64), JoinRequest>,
    /// By attempt: who is let in once its seal is written down.
    pub(super) entering: BTreeMap<Uuid, JoinRequest>,
    /// The attempts of those whose seal is not folded yet.
    pub(super) unfolded: Vec<Uuid>,
    /// The attempts of those whose seal is in a commit that was not answered yet.
    pub(super) unanswered: VecDeque<(Ticket, Uuid)>,
    /// By attempt, until they count as lost.
    pub(super) missed: DeadlineMap<Uuid, Missed>,
}

impl Agents {
    /// Sets the channel on which the API server takes requests to listen.
    pub(crate) fn set_listener(&mut self, requests: mpsc::UnboundedSender<ListenRequest>) {
        self.doors = Some(requests);
    }

    /// The connection of the agent that joined `session` of `attempt`.
    pub(crate) fn connection(&self, attempt: Uuid, session: SessionId) -> Option<&Seat> {
        self.seats.get(&attempt).filter(|seat| seat.session == session)
    }

    /// False if the agent of `attempt` is connected and too old to support probe options.
    pub(crate) fn supports_probe_options(&self, attempt: Uuid) -> bool {
        self.seats.get(&attempt).is_none_or(|seat| seat.probe_options)
    }

    /// Extends every timeout after the driver was paused.
    pub(crate) fn postpone(&mut self, by: Duration) {
        self.missed.postpone(by);
        self.waiting.postpone(by);
    }

    /// None yet.
    pub(crate) fn new(place: Option<AgentListenConfig>, identity: PathBuf) -> Self {
        Self {
            place,
            identity,
            doors: None,
            entrance: Entrance::Shut(Instant::now()),
            unasked: None,
            seats: BTreeMap::new(),
            leaving: BTreeSet::new(),
            waiting: DeadlineMap::new(),
            entering: BTreeMap::new(),
            unfolded: Vec::new(),
            unanswered: VecDeque::new(),
            missed: DeadlineMap::new(),
        }
    }

    /// The seat of a connection that still has it.
    pub(super) fn seat(&mut self, attempt: Uuid, connection: u64) -> Option<&mut Seat> {
        self.seats.get_mut(&attempt).filter(|seat| seat.connection == connection)
    }

    /// Until when passes wait for the door, if they do.
    pub(crate) fn opening(&self) -> Option<Instant> {
        match self.entrance {
            Entrance::Opening(until) => Some(until).filter(|until| *until > Instant::now()),
            Entrance::Shut(_) | Entrance::Open => None,
        }
    }

    /// When something is due of itself.
    pub(crate) fn next_at(&self) -> Option<Instant> {
        let times = [self.waiting.next_at(), self.missed.next_at()];
        times.into_iter().flatten().min()
    }
}

impl Seat {
    /// Says something to it; one that is gone comes back.
    pub(crate) fn say(&self, said: AgentCommand) {
        drop(self.to.send(said));
    }
}
