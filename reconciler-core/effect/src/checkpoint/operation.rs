//! The checkpoint of a whole operation, which is either set directly or derived from its steps.

use alloc::{collections::BTreeMap, vec::Vec};

use super::{
    class::{CheckpointClass, CheckpointRow, RecoveryLane, row},
    mark::{StepCheckpoint, StepMark},
};
use crate::effect::{ActionKind, CommandKind};

/// The progress of a deletion's finalizers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum FinalizerMark {
    /// They have started.
    Started,
    /// They failed.
    Failed,
    /// The resources are confirmed gone.
    Verified,
}

impl FinalizerMark {
    /// Every mark.
    pub const ALL: [Self; 3] = [Self::Started, Self::Failed, Self::Verified];

    const fn row(self) -> CheckpointRow {
        use CheckpointClass::Finalizer;
        match self {
            Self::Started => row("finalizer:started", Finalizer, RecoveryLane::Reobserve),
            Self::Failed => row("finalizer:failed", Finalizer, RecoveryLane::Reobserve),
            Self::Verified => row("finalizer:verified", Finalizer, RecoveryLane::Complete),
        }
    }
}

impl StepMark {
    /// The finalizer progress that this mark implies for a step of `action`.
    ///
    /// Only `DestroyLease` has one, and not while its outcome is unknown or it is part of a
    /// rollback. That step covers both finalizers: it is sent only once nothing depends on the
    /// lease, and verified only once the lease is confirmed gone.
    pub const fn finalizer(self, action: ActionKind) -> Option<FinalizerMark> {
        if !matches!(action, ActionKind::Command(CommandKind::DestroyLease)) {
            return None;
        }
        match self {
            Self::EffectPending => Some(FinalizerMark::Started),
            Self::CancelledNoEffect => Some(FinalizerMark::Failed),
            Self::Verified | Self::VerifiedAfterResume => Some(FinalizerMark::Verified),
            Self::CancelledBeforeEffect
            | Self::AmbiguousEffect
            | Self::AmbiguousAfterResume
            | Self::AcceptedWithoutEffect
            | Self::ContextStale
            | Self::IrreversibleEffect
            | Self::CompensationPending
            | Self::Compensated
            | Self::CompensationAmbiguous
            | Self::CompensationExhausted
            | Self::CompensationStale
            | Self::CompensationFailed
            | Self::CompensationMismatch
            | Self::CompensationUnavailable
            | Self::RestoredHealthHold => None,
        }
    }
}

impl StepCheckpoint {
    /// The operation checkpoint that this step implies, given the step's `action`.
    #[must_use]
    pub fn of_operation(self, action: ActionKind) -> OperationCheckpoint {
        let finalizer = self.mark.finalizer(action).map(OperationCheckpoint::Finalizer);
        finalizer.unwrap_or(OperationCheckpoint::Step(self))
    }
}

/// The progress of a whole operation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum OperationCheckpoint {
    /// The operation is open and has no steps yet.
    IntentPersisted,
    /// The checkpoint of the step with the highest precedence.
    Step(StepCheckpoint),
    /// The progress of a deletion's finalizers.
    Finalizer(FinalizerMark),
    /// The rollback is done, and the previous revision is healthy again.
    RestoredHealthVerified,
    /// The rollback is done, but the previous revision is not healthy.
    RestoredHealthHold,
    /// Closed: every step is done.
    Verified,
    /// Closed: every step was rolled back.
    Compensated,
}

impl OperationCheckpoint {
    /// Every checkpoint that is not a step's.
    pub const OWN: [Self; 8] = [
        Self::IntentPersisted,
        Self::Finalizer(FinalizerMark::Started),
        Self::Finalizer(FinalizerMark::Failed),
        Self::Finalizer(FinalizerMark::Verified),
        Self::RestoredHealthVerified,
        Self::RestoredHealthHold,
        Self::Verified,
        Self::Compensated,
    ];

    /// The checkpoint's row in the table.
    pub const fn row(&self) -> CheckpointRow {
        use CheckpointClass::{Intent, RestoredHealth, Terminal};
        use RecoveryLane::{Complete, Resume, SafeHold};
        match self {
            Self::IntentPersisted => row("intent-persisted", Intent, Resume),
            Self::Step(step) => step.mark.row(),
            Self::Finalizer(mark) => mark.row(),
            Self::RestoredHealthVerified => {
                row("rollback-restored-health-verified", RestoredHealth, Complete)
            }
            Self::RestoredHealthHold => {
                row("rollback-restored-health-safe-hold", RestoredHealth, SafeHold)
            }
            Self::Verified => row("verified", Terminal, Complete),
            Self::Compensated => row("compensated", Terminal, Complete),
        }
    }
}

impl OperationCheckpoint {
    /// The class by which this checkpoint competes to represent its operation.
    ///
    /// A finished deletion ranks low, so that work still in progress is shown instead.
    pub const fn precedence(&self) -> CheckpointClass {
        match self {
            Self::Finalizer(FinalizerMark::Verified) => CheckpointClass::Verification,
            Self::IntentPersisted
            | Self::Step(_)
            | Self::Finalizer(FinalizerMark::Started | FinalizerMark::Failed)
            | Self::RestoredHealthVerified
            | Self::RestoredHealthHold
            | Self::Verified
            | Self::Compensated => self.row().class,
        }
    }
}

/// The marks that an open operation has in addition to those of its steps.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OperationMarks {
    /// Whether the previous revision is healthy after a rollback, or `None` until that is checked.
    pub restored: Option<bool>,
}

impl OperationMarks {
    /// The checkpoint that these marks imply, if any.
    pub fn checkpoint(self) -> Option<OperationCheckpoint> {
        self.restored.map(|proven| {
            if proven {
                OperationCheckpoint::RestoredHealthVerified
            } else {
                OperationCheckpoint::RestoredHealthHold
            }
        })
    }
}

/// Derives the checkpoint of an open operation from its steps, in order of id, and its own marks.
///
/// Only the latest step of each slot counts, so a verified retry supersedes the failed try before
/// it. Among the slots, the class with the highest precedence wins, and within a class the latest
/// step. A step marked by a hold counts even if a later step follows, and wins within its class.
pub fn derive_operation(
    steps: impl Iterator<Item = (ActionKind, StepCheckpoint)>,
    marks: OperationMarks,
) -> OperationCheckpoint {
    let (mut newest, mut held) = (BTreeMap::new(), Vec::new());
    for (order, (action, step)) in steps.enumerate() {
        if step.mark.is_of_hold() {
            held.push(((true, order), OperationCheckpoint::Step(step.clone())));
        }
        newest.insert(step.slot.clone(), ((false, order), step.of_operation(action)));
    }
    let of_steps = newest.into_values().chain(held);
    let of_steps = of_steps.max_by_key(|(order, checkpoint)| (checkpoint.precedence(), *order));
    let of_steps = of_steps.map(|(_, checkpoint)| checkpoint);
    let class = OperationCheckpoint::precedence;
    // The operation's own mark wins over a step of the same class.
    of_steps
        .into_iter()
        .chain(marks.checkpoint())
        .max_by_key(class)
        .unwrap_or(OperationCheckpoint::IntentPersisted)
}
