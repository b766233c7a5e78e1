//! Checkpoint classes, and the recovery lane for each checkpoint.

/// The category of a checkpoint. Classes are ordered by precedence, lowest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum CheckpointClass {
    /// The intent is journaled, and nothing has been sent.
    Intent,
    /// The postcondition was observed.
    Verification,
    /// An effect is, or may be, in flight.
    ForwardEffect,
    /// The step was interrupted and had no effect.
    Interruption,
    /// The final steps of a deletion.
    Finalizer,
    /// A rollback is in progress or done.
    Compensation,
    /// The health of the previous revision was checked after a rollback.
    RestoredHealth,
    /// The state is uncertain, and nothing may be done until that is resolved.
    SafeHold,
    /// The operation is closed. This class is written explicitly, never derived from steps.
    Terminal,
}

impl CheckpointClass {
    /// Every class, in order of rising precedence.
    pub const ALL: [Self; 9] = [
        Self::Intent,
        Self::Verification,
        Self::ForwardEffect,
        Self::Interruption,
        Self::Finalizer,
        Self::Compensation,
        Self::RestoredHealth,
        Self::SafeHold,
        Self::Terminal,
    ];

    /// The stable name of the class.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Intent => "intent",
            Self::Verification => "verification",
            Self::ForwardEffect => "forward-effect",
            Self::Interruption => "interruption",
            Self::Finalizer => "finalizer",
            Self::Compensation => "compensation",
            Self::RestoredHealth => "restored-health",
            Self::SafeHold => "safe-hold",
            Self::Terminal => "terminal",
        }
    }

    /// Whether the class belongs to a rollback, after which forward work never resumes.
    pub const fn is_rollback(self) -> bool {
        match self {
            Self::Compensation | Self::RestoredHealth => true,
            Self::Intent
            | Self::Verification
            | Self::ForwardEffect
            | Self::Interruption
            | Self::Finalizer
            | Self::SafeHold
            | Self::Terminal => false,
        }
    }
}

/// How recovery continues from a checkpoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RecoveryLane {
    /// Continue from here; the state is known.
    Resume,
    /// Inspect first, because an effect may have happened.
    Reobserve,
    /// Nothing is left to do.
    Complete,
    /// Stay held until an operator or an observation resolves the uncertainty.
    SafeHold,
}

impl RecoveryLane {
    /// The stable name of the lane.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Resume => "resume",
            Self::Reobserve => "reobserve",
            Self::Complete => "complete",
            Self::SafeHold => "safe-hold",
        }
    }
}

/// One row of the checkpoint table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CheckpointRow {
    /// The exact name, without the slot.
    pub name: &'static str,
    /// The checkpoint's class.
    pub class: CheckpointClass,
    /// How recovery continues from it.
    pub lane: RecoveryLane,
}

pub(super) const fn row(
    name: &'static str,
    class: CheckpointClass,
    lane: RecoveryLane,
) -> CheckpointRow {
    CheckpointRow { name, class, lane }
}
