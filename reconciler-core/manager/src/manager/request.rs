//! The requests of a manager, and the responses to them.

use crate::{
    effect::{
        Certainty, EffectFailure, EffectOutcome, EffectResult, FailureClass, Inspection,
        NodeManagerCommand,
    },
    id::{AttemptId, LogicalNodeId, ProviderName, StepId},
    observed::{LeaseFacts, NodeRecord},
    redact::Redacted,
};

/// One call to make to a provider. Pass its result to [`report`](super::ClusterManager::report).
///
/// The requests of one [`poll`](super::ClusterManager::poll) are for different attempts, so they can
/// run in any order or all at once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// The slot, such as `web-0`.
    pub slot: LogicalNodeId,
    /// The attempt at filling the slot. A replacement is another attempt, and during an update a slot
    /// can have two.
    ///
    /// Name the node's resources after `attempt.uuid`. After a crash, that is all that an inspection
    /// has to find them by.
    pub attempt: AttemptId,
    /// The provider that the node's spec names.
    pub provider: ProviderName,
    /// The call.
    pub task: Task,
    /// Tells the response to this request from a late one to an earlier request.
    pub(super) step: StepId,
}

impl Request {
    pub(super) fn new(node: &NodeRecord, step: StepId, task: Task) -> Self {
        let provider = node.spec.provider.clone();
        Self { slot: node.slot.clone(), attempt: node.attempt, provider, task, step }
    }
}

/// What a [`Request`] asks of a provider.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Task {
    /// Run the command, and answer with [`Response::Done`] or [`Response::Failed`].
    ///
    /// A node gets them in this order. Each can arrive twice, and the second must then succeed
    /// without doing anything.
    ///
    /// | Command | Do | [`EffectOutcome`] |
    /// |---|---|---|
    /// | `CreateLease` | Reserve what the node needs, such as a machine or a directory. Start nothing. | `Leased` |
    /// | `LookupEndpoint` | Find its address. This is skipped if the lease came with one. | `Endpoint` |
    /// | `StartBootstrap` | Start the workload of `request.spec`, unless it is running. | `Started` |
    /// | `BootstrapConvergenceObserved` | Nothing, unless the start left a connection open. | `Closed` |
    /// | `CancelBootstrap` | Stop the workload and wait until it is gone. Kill it after `grace`. | `Cancelled` |
    /// | `DestroyLease` | Free everything, with a workload that still runs. | `Released` |
    ///
    /// The manager only passes the details of a lease or a workload back to you. Put what you need into
    /// their `handle` and `workload`, and use `Fence::new(1)` and defaults for the rest.
    ///
    /// Your program can die in the middle of a command, so leave a trace that an inspection finds in the
    /// same step as the effect. At a cloud, that is a name or label with the attempt's UUID. For a child
    /// process, lock a file of that name before the spawn and let the child inherit it, or put the UUID
    /// into its environment.
    Run(NodeManagerCommand),
    /// Find out what exists of the attempt, and answer with [`Response::Seen`]. Change nothing.
    ///
    /// The lease is `None` if the manager has not learnt of one, although one may exist.
    ///
    /// | You find | [`Inspection`] |
    /// |---|---|
    /// | Certainly nothing | `Absent` |
    /// | The lease, and its workload runs | `Present` and `Running` |
    /// | The lease, and its workload has ended by itself | `Present` and `Exited`, with `ExitStatus::Unknown` if you did not see it end |
    /// | The lease, and its workload was never started or was cancelled | `Present`, with the workload `Absent` |
    /// | No answer, or nothing at a provider that shows new resources late | `Unknown` |
    ///
    /// A manager runs no hooks, so `hook` is always `HookSight::Untold`.
    Inspect(Option<LeaseFacts>),
}

/// The result of a [`Request`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Response {
    /// The command succeeded.
    Done(EffectOutcome),
    /// The command or the inspection failed.
    ///
    /// The classes `Auth` and `Invalid` put the node on hold at once, and most others are retried. Use
    /// `Workload` for a program that cannot be started, and `Unavailable` for a provider that is down. Use
    /// [`Certainty::Ambiguous`] if the command may have taken effect all the same, as after a timeout.
    Failed(EffectFailure),
    /// The inspection found this.
    Seen(Inspection),
}

const MISMATCH: &str = "the response does not match the request";

impl Response {
    pub(super) fn into_result(self) -> EffectResult {
        match self {
            Self::Done(outcome) => Ok(outcome),
            Self::Failed(failure) => Err(failure),
            Self::Seen(_) => Err(EffectFailure {
                certainty: Certainty::Ambiguous,
                class: FailureClass::Crashed,
                message: Redacted::new(MISMATCH),
            }),
        }
    }

    pub(super) fn into_inspection(self) -> Inspection {
        match self {
            Self::Seen(inspection) => inspection,
            Self::Failed(failure) => Inspection::Unknown { why: failure.message },
            Self::Done(_) => Inspection::Unknown { why: Redacted::new(MISMATCH) },
        }
    }
}
