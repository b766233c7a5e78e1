//! What the loop holds between two wakes. What it does with it stands elsewhere: `run` drives, `observing` looks,
//! `answering` answers the faces, `following` reads the file.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use checkpoint::store::{Commit, Store, Ticket};
use executor::dispatch::Dispatcher;
use reconciler_core::{
    id::{AttemptId, LogicalNodeId, SessionId},
    time::Timestamp,
};
use tokio::{
    sync::{mpsc, watch},
    time::Instant,
};

use super::{
    agents::registry::Agents,
    inventory::{fact_queue::FactQueue, schedule::Listings},
    pending_replies::Answers,
    probes::{join::Joining, schedule::Prober},
    reload::watched_file::WatchedConfig,
};
use crate::{
    controller::{commit::PendingLogEvents, state::Controller, time_gap::LastRun},
    mailbox::message::{Message, Request, StopReason},
    snapshot::published::Snapshot,
    util::clock::Clock,
    view::DriverView,
};

/// What came up since the last pass, beside the facts.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct News {
    /// The followed file is to be read.
    pub(crate) file: bool,
    /// A listing came in.
    pub(crate) listed: bool,
    /// The last pass decided something that has a next step.
    pub(crate) next_step: bool,
}

/// The driver at work.
pub(crate) struct EventLoop {
    pub(crate) state: Controller,
    pub(crate) store: Box<dyn Store>,
    pub(crate) dispatcher: Dispatcher,
    pub(crate) inbox: mpsc::UnboundedReceiver<Message>,
    /// The way into the inbox, for what is done beside the loop.
    pub(crate) wake: mpsc::UnboundedSender<Message>,
    pub(crate) publisher: watch::Sender<Arc<Snapshot>>,
    pub(crate) clock: Clock,
    pub(crate) last_run: LastRun,
    pub(crate) driver: DriverView,
    pub(crate) follow: Option<WatchedConfig>,
    pub(crate) listings: Listings,
    pub(crate) answers: Answers,
    /// The latest warnings of the providers.
    pub(crate) warnings: crate::controller::warnings::Warnings,
    /// The revisions whose images the providers were last told to retain.
    pub(crate) retained: Option<std::collections::BTreeSet<reconciler_core::id::RevisionDigest>>,
    /// Least time between two passes, so that a person can watch the steps.
    pub(crate) pace: Duration,
    /// What came in and is not folded yet.
    pub(crate) facts: FactQueue,
    /// The agents that are heard.
    pub(crate) agents: Agents,
    /// When workloads are asked by their probes.
    pub(crate) prober: Prober,
    /// When workloads that are to join are asked what they wrote.
    pub(crate) joining: Joining,
    /// Attempts that are being looked at.
    /// With each, the session that its record was idle before when it was asked for.
    pub(crate) looking: BTreeMap<(LogicalNodeId, AttemptId), Option<SessionId>>,
    /// Asks that wait for the first observation.
    pub(crate) early: Vec<Request>,
    /// Commits that were submitted and not answered.
    pub(crate) open_commits: usize,
    pub(crate) barrier: Option<Ticket>,
    /// Events whose commits were not answered, or that the log does not have yet.
    pub(crate) untold: PendingLogEvents,
    /// True if a pass ran that nobody was shown yet.
    pub(crate) unpublished: bool,
    pub(crate) trigger: &'static str,
    /// What came up since the last pass, beside the facts.
    pub(crate) news: News,
    /// True once every workload that was found is watched.
    pub(crate) watches: bool,
    pub(crate) next_pass: Instant,
    pub(crate) audit_at: Instant,
    pub(crate) stop: Option<StopReason>,
}

impl EventLoop {
    /// The time.
    pub(crate) fn now(&self) -> Timestamp {
        (self.clock)()
    }

    /// Hands a commit to the journal.
    pub(crate) fn submit(&mut self, commit: Commit) -> Ticket {
        self.open_commits += 1;
        let ticket = self.store.submit(commit);
        self.untold.wait(ticket, std::mem::take(&mut self.state.told));
        ticket
    }
}
