//! The reason for a slot's decision, built from the same values that made the decision.

use alloc::{string::String, sync::Arc};

use serde::{Deserialize, Serialize};

use crate::{
    desired::ProbeKind,
    effect::ActionKind,
    fold::Transition,
    hold::HoldCode,
    id::{AttemptOrdinal, GroupId, LogicalNodeId, ProviderName},
    observed::{DeleteReason, Freeze, NodeRecord, ProbeVerdict},
    reconcile::dependencies::Lack,
    redact::Redacted,
    time::Timestamp,
};

/// The rule that decided a slot, with the facts that it read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Rule {
    /// The node needs nothing.
    Steady,
    /// A command is dispatched or a hook runs.
    Step(ActionKind),
    /// The slot gets its first record.
    Insert,
    /// The attempt is marked for deletion.
    BeginDelete(DeleteReason),
    /// The attempt has no resources left.
    MarkDestroyed,
    /// A new attempt starts.
    Restart,
    /// The workload has run for its settle time.
    Settle,
    /// The node has been ready for the stable interval.
    Rest,
    /// An effect timed out.
    Expire,
    /// A stage timed out.
    TimeOut,
    /// The node takes on a changed policy.
    Retune,
    /// The record is removed.
    Reap,
    /// An effect is in flight.
    EffectPending(ActionKind),
    /// The outcome of an effect is unknown, and the node is being inspected.
    Ambiguous(ActionKind),
    /// The whole group is held.
    GroupHeld(HoldCode),
    /// The slot is held.
    Held(HoldCode, Redacted),
    /// The attempt failed, and the next one waits for its backoff.
    Backoff {
        /// Consecutive failures.
        failures: u32,
        /// The number of failures that leads to a hold.
        attempts: u32,
    },
    /// An effect failed and will be retried. With no failed try, the step has not been sent, and
    /// the message is the text of a [`Wait`](crate::reconcile::Wait).
    Retry {
        /// The number of failed tries.
        tries: u32,
        /// The last error.
        message: Redacted,
    },
    /// The provider is rate limited.
    ProviderPaused,
    /// The limit on effects in flight is reached.
    Parallelism,
    /// Another lease would exceed the group's size.
    Overshoot {
        /// The number of recorded attempts that may own a lease.
        owning: u32,
        /// The number of resources without a record.
        orphans: u32,
        /// The number allowed.
        count: u32,
    },
    /// An orphan at this provider has the slot's name.
    Occupied(ProviderName, String),
    /// These dependencies of the group are not met.
    Gate(Arc<[Lack]>),
    /// The node is to be removed or stopped, and these dependent groups must stop first.
    Dependents(Arc<[GroupId]>),
    /// The node is stopped on request.
    Off,
    /// The node restarts once every other node of its group is ready.
    Turn {
        /// The number of ready nodes.
        ready: u32,
        /// The number that must be ready.
        want: u32,
    },
    /// The job is still running.
    Working,
    /// The job succeeded.
    Completed,
    /// The endpoint is not known yet.
    AwaitEndpoint,
    /// The workload is running, but not yet for its settle time.
    Settling,
    /// The agent has not joined, or has not reported the workload as running.
    AwaitAgent,
    /// The node is ready, but not yet for the stable interval.
    Stabilising,
    /// A probe is not passing. Carries its verdict and the last failure message.
    AwaitProbe(ProbeKind, ProbeVerdict, Redacted),
    /// A failing probe ends the attempt.
    GiveUp(ProbeKind),
    /// The node is outdated, and the update's budget is used up.
    AwaitTurn {
        /// The number of desired nodes that are not ready.
        unavailable: u32,
        /// The limit on those.
        unavailable_max: u32,
        /// The number of slots with a surge attempt.
        surge: u32,
        /// The limit on those.
        surge_max: u32,
    },
    /// The node is outdated, and the update is paused.
    UpdatePaused,
    /// In a `recreate` update, all outdated nodes must be gone before the first new one is created.
    AwaitOthersGone {
        /// The number of outdated nodes left.
        left: u32,
    },
    /// The node is outdated, and serves until the attempt with this number replaces it.
    AwaitCandidate(AttemptOrdinal),
    /// The attempt is destroyed, but the surge attempt with this number is not yet.
    AwaitSecondGone(AttemptOrdinal),
    /// A candidate is started next to the outdated node.
    Candidate,
    /// The candidate is ready, but not yet for the update's observation time.
    Observing,
    /// The candidate is ready, and needs a fresh inspection before it is promoted.
    Verifying,
    /// The candidate replaces the current attempt.
    Promote,
    /// A resource of the earlier attempt with this number has reappeared and is removed.
    CameBack(AttemptOrdinal),
}

/// A rule, and the time at which it stops applying by itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reason {
    /// The rule.
    pub rung: Rule,
    /// The end of the wait, if the slot waits for a timer.
    pub until: Option<Timestamp>,
}

impl Rule {
    /// The rule for a slot whose update is paused or stalled.
    pub(crate) const fn of_freeze(freeze: Freeze) -> Self {
        match freeze {
            Freeze::Paused => Self::UpdatePaused,
            Freeze::Stalled(code) => Self::GroupHeld(code),
        }
    }

    /// True if the wait can end without any change to the slot, so that every pass decides it again.
    pub(crate) const fn is_rechecked(&self) -> bool {
        matches!(self, Self::Overshoot { .. } | Self::ProviderPaused) || self.is_wait()
    }

    /// True if the rule was made from a [`Wait`](crate::reconcile::Wait).
    pub(crate) const fn is_wait(&self) -> bool {
        matches!(self, Self::Retry { tries: 0, .. })
    }

    /// The rule for a record that needs no action.
    pub fn at_rest(record: &NodeRecord) -> Self {
        if record.is_completed() {
            Self::Completed
        } else if record.is_working() {
            Self::Working
        } else {
            Self::Steady
        }
    }

    /// True if the slot or its group is held.
    pub const fn is_hold(&self) -> bool {
        matches!(self, Self::Held(..) | Self::GroupHeld(_))
    }

    /// The stable name of the rule, as it appears in JSON.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Steady => "steady",
            Self::Step(_) => "step",
            Self::Insert => "insert",
            Self::BeginDelete(_) => "begin-delete",
            Self::MarkDestroyed => "mark-destroyed",
            Self::Restart => "restart",
            Self::Settle => "settle",
            Self::Rest => "rest",
            Self::Expire => "expire",
            Self::TimeOut => "time-out",
            Self::Retune => "retune",
            Self::Reap => "reap",
            Self::EffectPending(_) => "effect-pending",
            Self::Ambiguous(_) => "ambiguous",
            Self::GroupHeld(_) => "group-held",
            Self::Held(..) => "held",
            Self::Backoff { .. } => "backoff",
            Self::Retry { tries: 0, .. } => "await-resource",
            Self::Retry { .. } => "retry",
            Self::ProviderPaused => "provider-paused",
            Self::Parallelism => "parallelism",
            Self::Overshoot { .. } => "overshoot",
            Self::Occupied(..) => "occupied",
            Self::Gate(_) => "gate",
            Self::Dependents(_) => "dependents",
            Self::Off => "off",
            Self::Turn { .. } => "turn",
            Self::Working => "working",
            Self::Completed => "completed",
            Self::AwaitEndpoint => "await-endpoint",
            Self::Settling => "settling",
            Self::AwaitAgent => "await-agent",
            Self::Stabilising => "stabilising",
            Self::AwaitProbe(..) => "await-probe",
            Self::GiveUp(_) => "give-up",
            Self::AwaitTurn { .. } => "await-turn",
            Self::UpdatePaused => "update-paused",
            Self::AwaitOthersGone { .. } => "await-others-gone",
            Self::AwaitCandidate(_) => "await-candidate",
            Self::AwaitSecondGone(_) => "await-second-gone",
            Self::Candidate => "candidate",
            Self::Observing => "observing",
            Self::Verifying => "verifying",
            Self::Promote => "promote",
            Self::CameBack(_) => "came-back",
        }
    }
}

/// Looks up a slot in `reasons`, which are sorted by slot.
pub(super) fn reason_of<'p>(
    reasons: &'p [(LogicalNodeId, Reason)],
    slot: &LogicalNodeId,
) -> Option<&'p Reason> {
    let at = reasons.binary_search_by(|(known, _)| known.cmp(slot)).ok()?;
    reasons.get(at).map(|(_, reason)| reason)
}

/// The rule behind a transition.
pub(crate) fn rule_of(transition: &Transition) -> Rule {
    match transition {
        Transition::Insert(_) => Rule::Insert,
        Transition::BeginDelete(reason) => Rule::BeginDelete(*reason),
        Transition::MarkDestroyed => Rule::MarkDestroyed,
        Transition::Restart(_) => Rule::Restart,
        Transition::Settle => Rule::Settle,
        Transition::Rest => Rule::Rest,
        Transition::Expire => Rule::Expire,
        Transition::TimeOut => Rule::TimeOut,
        Transition::GiveUp(kind) => Rule::GiveUp(*kind),
        Transition::Retune(_) => Rule::Retune,
        Transition::Hold(hold) => Rule::Held(hold.code, hold.text.clone()),
        Transition::Reap => Rule::Reap,
        Transition::Candidate(_) => Rule::Candidate,
        Transition::Promote => Rule::Promote,
        Transition::ComeBack(returned) => Rule::CameBack(returned.spec.attempt.ordinal),
        Transition::Beside(transition) => rule_of(transition),
    }
}
