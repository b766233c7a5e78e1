//! The inputs and the result of the fold: facts, transitions and verdicts.

use crate::{
    desired::{Probe, ProbeKind},
    effect::{EffectReport, ExitStatus, Inspection, Listing},
    fold::{RolloutChange, Transition},
    id::{AttemptId, Fence, GroupId, LogicalNodeId, ProviderName, SessionId},
    observed::{AgentNews, Pending, ProbeAnswer, ProviderMetadata, SessionStage},
    redact::Redacted,
    time::{Millis, Timestamp},
};
use alloc::sync::Arc;

/// An input to [`ClusterState::fold`](crate::observed::ClusterState::fold).
#[derive(Clone, Debug)]
pub enum Fact {
    /// A pass decided a transition.
    Decided {
        /// The slot.
        slot: LogicalNodeId,
        /// The transition.
        transition: Transition,
    },
    /// A step was dispatched: its intent is being journaled, and its effect follows.
    Dispatched {
        /// The slot.
        slot: LogicalNodeId,
        /// The attempt.
        attempt: AttemptId,
        /// The effect.
        pending: Pending,
    },
    /// An effect finished.
    Reported(EffectReport),
    /// A bootstrap session reported its progress.
    Session {
        /// The slot.
        slot: LogicalNodeId,
        /// The attempt.
        attempt: AttemptId,
        /// The session.
        session: SessionId,
        /// The sequence number of the report.
        seq: u64,
        /// The session's stage.
        stage: SessionStage,
    },
    /// The latest output of a session whose join deadline is close.
    Said {
        /// The slot.
        slot: LogicalNodeId,
        /// The attempt.
        attempt: AttemptId,
        /// The session.
        session: SessionId,
        /// The last lines of output.
        tail: Redacted,
    },
    /// A workload exited.
    Exited {
        /// The slot.
        slot: LogicalNodeId,
        /// The attempt.
        attempt: AttemptId,
        /// The workload that exited.
        workload: ProviderMetadata,
        /// The exit status.
        status: ExitStatus,
        /// The last lines of output.
        tail: Redacted,
    },
    /// The agent of a workload joined, was lost, or reconnected.
    Agent {
        /// The slot.
        slot: LogicalNodeId,
        /// The attempt.
        attempt: AttemptId,
        /// The workload's session.
        session: SessionId,
        /// The event.
        news: AgentNews,
    },
    /// A probe ran.
    Probed {
        /// The slot.
        slot: LogicalNodeId,
        /// The attempt.
        attempt: AttemptId,
        /// The session of the probed workload.
        session: SessionId,
        /// The kind of probe.
        kind: ProbeKind,
        /// The probe as it ran. The result is ignored if its definition has changed since.
        probe: Arc<Probe>,
        /// The result.
        answer: ProbeAnswer,
    },
    /// An attempt was inspected by its id.
    Looked {
        /// The slot.
        slot: LogicalNodeId,
        /// The attempt.
        attempt: AttemptId,
        /// The result.
        look: Inspection,
        /// How long a new resource may stay invisible at this provider. Unless that is zero, add
        /// the time since the inspection was requested.
        visibility: Millis,
        /// The value of `NodeRecord::idle_before` when the inspection was requested.
        idle: Option<SessionId>,
    },
    /// A provider was listed.
    Listed {
        /// The provider.
        provider: ProviderName,
        /// Its resources.
        listing: Listing,
        /// The time at which the listing was requested.
        asked_at: Timestamp,
        /// The minimum time between two complete listings that prove an absence.
        grace: Millis,
        /// The fence of this driver.
        fence: Fence,
    },
    /// A new driver took over, so the outcome of every effect in flight is unknown.
    Resumed,
    /// A pass decided a change to a group's update.
    Rollout {
        /// The group.
        group: GroupId,
        /// The change.
        change: RolloutChange,
    },
    /// An operator paused (`true`) or resumed (`false`) a group's update.
    Paused(GroupId, bool),
    /// An operator released a slot's hold.
    ReleasedSlot(LogicalNodeId),
    /// An operator released a group's hold, accepting the latest observations as true.
    ReleasedGroup(GroupId),
}
