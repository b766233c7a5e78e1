//! The jobs that wait for a provider, and the queue that each belongs in.

use std::sync::Arc;

use reconciler_model::{
    effect::{ActionKind, CommandKind, Intent},
    id::{AttemptId, LogicalNodeId, SessionId},
    observed::LeaseFacts,
};

/// A queued provider call.
pub(crate) enum Job {
    /// An effect.
    Effect(Arc<Intent>),
    /// A listing of all leases.
    List,
    /// An inspection of one attempt.
    Inspect { slot: LogicalNodeId, attempt: AttemptId, lease: Option<LeaseFacts> },
    /// A request for the last output lines of a session.
    LastLines { slot: LogicalNodeId, attempt: AttemptId, session: SessionId, lease: LeaseFacts },
}

/// The queues of a provider. They are independent, so a backlog in one does not block the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum QueueKind {
    /// Effects that create or start something.
    Create,
    /// All other effects.
    Other,
    /// Inspections and listings.
    Inspect,
}

impl QueueKind {
    pub(super) const ALL: [Self; 3] = [Self::Create, Self::Other, Self::Inspect];
}

impl Job {
    pub(super) fn queue_kind(&self) -> QueueKind {
        match self {
            Self::Effect(intent) => match intent.action.kind() {
                ActionKind::Command(CommandKind::CreateLease | CommandKind::StartBootstrap) => {
                    QueueKind::Create
                }
                ActionKind::Hook(point) if point.is_of_start() => QueueKind::Create,
                ActionKind::Hook(_)
                | ActionKind::Command(
                    CommandKind::LookupEndpoint
                    | CommandKind::BootstrapConvergenceObserved
                    | CommandKind::CancelBootstrap
                    | CommandKind::DestroyLease,
                ) => QueueKind::Other,
            },
            Self::List | Self::Inspect { .. } | Self::LastLines { .. } => QueueKind::Inspect,
        }
    }
}
