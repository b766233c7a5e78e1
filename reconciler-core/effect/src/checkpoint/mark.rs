//! The checkpoints of a single step, going forward or rolling back.

use super::class::{CheckpointClass, CheckpointRow, RecoveryLane, row};
use crate::id::LogicalNodeId;

/// The direction of an operation and its steps.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Direction {
    /// Towards the result of the plan.
    #[default]
    Forward,
    /// Back to the state before the plan. An operation never goes forward again after this.
    Rollback,
}

impl Direction {
    /// Both directions.
    pub const ALL: [Self; 2] = [Self::Forward, Self::Rollback];

    /// The stable name of the direction.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Forward => "forward",
            Self::Rollback => "rollback",
        }
    }

    /// Parses the name from [`Self::as_str`].
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|one| one.as_str() == name)
    }

    /// The mark of a step whose intent is being written.
    pub const fn pending(self) -> StepMark {
        match self {
            Self::Forward => StepMark::EffectPending,
            Self::Rollback => StepMark::CompensationPending,
        }
    }
}

/// The progress of a step, written `<slot>:<name>`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum StepMark {
    /// Its intent is on disk; the effect may have been sent.
    EffectPending,
    /// The postcondition was observed after the effect.
    Verified,
    /// The postcondition was observed by a later driver than the one that sent the effect.
    VerifiedAfterResume,
    /// The step was cancelled before anything was sent.
    CancelledBeforeEffect,
    /// The effect was sent and failed, and an inspection showed no change.
    CancelledNoEffect,
    /// The effect was sent, and its outcome is unknown.
    AmbiguousEffect,
    /// The outcome is unknown after a driver restart.
    AmbiguousAfterResume,
    /// The provider accepted the effect, but an inspection showed no change.
    AcceptedWithoutEffect,
    /// The state that the step was confirmed against has changed.
    ContextStale,
    /// The effect happened and cannot be rolled back.
    IrreversibleEffect,
    /// The intent of an inverse step is on disk; its effect may have been sent.
    CompensationPending,
    /// The inverse step was verified.
    Compensated,
    /// The outcome of the inverse step is unknown after a driver restart.
    CompensationAmbiguous,
    /// The inverse step has used up its retries.
    CompensationExhausted,
    /// The state that the rollback was planned against has changed.
    CompensationStale,
    /// The inverse step definitely failed, and a retry cannot help.
    CompensationFailed,
    /// The inverse step differs from the one that was journaled with the intent.
    CompensationMismatch,
    /// There is no inverse step.
    CompensationUnavailable,
    /// The slot's previous revision is not healthy after the rollback.
    RestoredHealthHold,
}

impl StepMark {
    /// Every mark, in the order of the table.
    pub const ALL: [Self; 19] = [
        Self::EffectPending,
        Self::Verified,
        Self::VerifiedAfterResume,
        Self::CancelledBeforeEffect,
        Self::CancelledNoEffect,
        Self::AmbiguousEffect,
        Self::AmbiguousAfterResume,
        Self::AcceptedWithoutEffect,
        Self::ContextStale,
        Self::IrreversibleEffect,
        Self::CompensationPending,
        Self::Compensated,
        Self::CompensationAmbiguous,
        Self::CompensationExhausted,
        Self::CompensationStale,
        Self::CompensationFailed,
        Self::CompensationMismatch,
        Self::CompensationUnavailable,
        Self::RestoredHealthHold,
    ];

    /// The mark's row in the checkpoint table.
    pub const fn row(self) -> CheckpointRow {
        use CheckpointClass::{
            Compensation, ForwardEffect, Interruption, RestoredHealth, SafeHold, Verification,
        };
        use RecoveryLane::{Complete, Reobserve, Resume, SafeHold as Hold};
        match self {
            Self::EffectPending => row("effect-pending", ForwardEffect, Reobserve),
            Self::Verified => row("verified", Verification, Complete),
            Self::VerifiedAfterResume => row("verified-after-resume", Verification, Complete),
            Self::CancelledBeforeEffect => row("cancelled-before-effect", Interruption, Resume),
            Self::CancelledNoEffect => row("cancelled-no-effect", Interruption, Resume),
            Self::AmbiguousEffect => row("ambiguous-effect", SafeHold, Hold),
            Self::AmbiguousAfterResume => row("ambiguous-after-resume", SafeHold, Hold),
            Self::AcceptedWithoutEffect => row("accepted-without-effect", SafeHold, Hold),
            Self::ContextStale => row("context-stale", SafeHold, Hold),
            Self::IrreversibleEffect => row("irreversible-effect-safe-hold", SafeHold, Hold),
            Self::CompensationPending => row("compensation-pending", Compensation, Reobserve),
            Self::Compensated => row("compensated", Compensation, Complete),
            Self::CompensationAmbiguous => {
                row("compensation-ambiguous-after-resume", Compensation, Hold)
            }
            Self::CompensationExhausted => {
                row("compensation-attempts-exhausted", Compensation, Hold)
            }
            Self::CompensationStale => row("compensation-context-stale", Compensation, Hold),
            Self::CompensationFailed => row("compensation-failed", Compensation, Hold),
            Self::CompensationMismatch => row("compensation-record-mismatch", Compensation, Hold),
            Self::CompensationUnavailable => row("compensation-unavailable", Compensation, Hold),
            Self::RestoredHealthHold => row("restored-health-safe-hold", RestoredHealth, Hold),
        }
    }

    /// Whether this mark is put on a step by a group's hold.
    ///
    /// Such a mark counts for the operation until the hold ends, even if the slot has later steps.
    pub const fn is_of_hold(self) -> bool {
        matches!(
            self,
            Self::IrreversibleEffect
                | Self::CompensationMismatch
                | Self::CompensationUnavailable
                | Self::RestoredHealthHold
        )
    }

    /// Parses the name in the mark's row.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|mark| mark.row().name == name)
    }

    /// The mark that a step gets when it ends.
    ///
    /// `self` is the mark that a forward step would get, `before` is the step's previous mark, and
    /// `direction` is its actual direction. Rollback marks are returned unchanged. A failed inverse
    /// step stays pending, because it is either retried or its slot is held.
    #[must_use]
    pub const fn settled(self, before: Option<Self>, direction: Direction) -> Self {
        match (direction, self) {
            (Direction::Forward, Self::Verified) => match before {
                Some(Self::AmbiguousAfterResume) => Self::VerifiedAfterResume,
                Some(_) | None => Self::Verified,
            },
            (Direction::Rollback, Self::Verified | Self::VerifiedAfterResume) => Self::Compensated,
            (
                Direction::Rollback,
                Self::EffectPending
                | Self::CancelledBeforeEffect
                | Self::CancelledNoEffect
                | Self::AmbiguousEffect,
            ) => Self::CompensationPending,
            (Direction::Rollback, Self::AmbiguousAfterResume) => Self::CompensationAmbiguous,
            (Direction::Rollback, Self::AcceptedWithoutEffect) => Self::CompensationFailed,
            (Direction::Rollback, Self::ContextStale) => Self::CompensationStale,
            (Direction::Rollback, Self::IrreversibleEffect) => Self::CompensationUnavailable,
            (_, mark) => mark,
        }
    }
}

/// The progress of a step, with its slot.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct StepCheckpoint {
    /// The slot.
    pub slot: LogicalNodeId,
    /// The step's progress.
    pub mark: StepMark,
}

impl StepCheckpoint {
    /// Creates the checkpoint `mark` of `slot`.
    pub const fn new(slot: LogicalNodeId, mark: StepMark) -> Self {
        Self { slot, mark }
    }

    /// The checkpoint's class.
    pub const fn class(&self) -> CheckpointClass {
        self.mark.row().class
    }

    /// How recovery continues from this checkpoint.
    pub const fn lane(&self) -> RecoveryLane {
        self.mark.row().lane
    }
}
