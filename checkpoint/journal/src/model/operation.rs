//! Operations: the part of a confirmed plan that applies to one group.
//!
//! The store derives an open operation's checkpoint in the transaction that writes its steps;
//! callers cannot set it. A closed operation never changes.

use reconciler_model::{
    checkpoint::{CheckpointError, Direction, OperationCheckpoint, OperationMarks},
    id::{Fence, GroupId, OperationId, PlanHash},
    saga::Compensation,
    time::Timestamp,
};

use super::step::StepRow;

/// How an operation ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Outcome {
    /// All of its work is done.
    Succeeded,
    /// It could not be completed.
    Failed,
    /// It was aborted, for example by a newer shape.
    Interrupted,
    /// It was rolled back, and the previous nodes are serving again.
    Compensated,
}

/// Whether an operation is open, and how it ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum OperationStatus {
    /// The operation is open.
    Active,
    /// The operation has ended.
    Closed(Outcome),
}

impl OperationStatus {
    /// Every status.
    pub const ALL: [Self; 5] = [
        Self::Active,
        Self::Closed(Outcome::Succeeded),
        Self::Closed(Outcome::Failed),
        Self::Closed(Outcome::Interrupted),
        Self::Closed(Outcome::Compensated),
    ];

    /// The stable name, as stored.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Active => "active",
            Self::Closed(Outcome::Succeeded) => "succeeded",
            Self::Closed(Outcome::Failed) => "failed",
            Self::Closed(Outcome::Interrupted) => "interrupted",
            Self::Closed(Outcome::Compensated) => "compensated",
        }
    }
}

impl Outcome {
    /// The checkpoint of an operation that closed with this outcome. `None` means that it keeps its
    /// last checkpoint, which shows where it stopped.
    #[must_use]
    pub const fn checkpoint(self) -> Option<OperationCheckpoint> {
        match self {
            Self::Succeeded => Some(OperationCheckpoint::Verified),
            Self::Compensated => Some(OperationCheckpoint::Compensated),
            Self::Failed | Self::Interrupted => None,
        }
    }
}

/// A change to an operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OperationWrite {
    /// Opens an operation.
    Open {
        /// An unused id.
        id: OperationId,
        /// The node group.
        group: GroupId,
        /// The confirmed plan.
        plan: PlanHash,
        /// The operation's goals, in the driver's own format. The store does not interpret them.
        goals: String,
        /// The rollback target. `None` if the operation cannot be rolled back, as with a repair.
        compensation: Option<Compensation>,
    },
    /// Starts a rollback. Every later step is a rollback step.
    TurnBack {
        /// The operation.
        id: OperationId,
        /// The rollback plan.
        plan: PlanHash,
    },
    /// Records the health check after a rollback.
    Restored {
        /// The operation.
        id: OperationId,
        /// True if the previous nodes are serving again.
        proven: bool,
    },
    /// Aborts every open operation of a group, including unreadable ones.
    Abandon {
        /// The group.
        group: GroupId,
    },
    /// Aborts one operation, even if it is unreadable.
    Break {
        /// The operation.
        id: OperationId,
    },
    /// Continues in the current direction, and clears any handoff target.
    GoOn {
        /// The operation.
        id: OperationId,
    },
    /// Closes an operation.
    Close {
        /// The operation.
        id: OperationId,
        /// How it ended.
        outcome: Outcome,
        /// The operation that replaced it, if any.
        superseded_by: Option<OperationId>,
    },
}

/// A stored operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OperationRow {
    /// The operation's id.
    pub id: OperationId,
    /// The node group.
    pub group: GroupId,
    /// The confirmed plan.
    pub plan: PlanHash,
    /// The fence under which it was opened.
    pub fence: Fence,
    /// Whether it is open.
    pub status: OperationStatus,
    /// Its progress. If this is unreadable, the driver must hold the operation and not guess.
    pub checkpoint: Result<OperationCheckpoint, CheckpointError>,
    /// The operation that replaced it, if any.
    pub superseded_by: Option<OperationId>,
    /// Its goals, in the driver's own format.
    pub goals: String,
    /// Whether it is going forward or rolling back.
    pub direction: Direction,
    /// The rollback plan, if a rollback has started.
    pub rollback_plan: Option<PlanHash>,
    /// The rollback target, if it has one.
    pub compensation: Option<Compensation>,
    /// Whether the previous nodes were serving after the rollback. `None` until that is checked.
    pub restored: Option<bool>,
    /// When it was opened.
    pub opened_at: Timestamp,
    /// When it last changed.
    pub updated_at: Timestamp,
    /// When it was closed.
    pub closed_at: Option<Timestamp>,
}

/// An operation with its steps, for recovery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenOperation {
    /// The operation.
    pub row: OperationRow,
    /// Its steps, ordered by id.
    pub steps: Vec<StepRow>,
}

impl OperationRow {
    /// The inputs to its checkpoint that do not come from its steps.
    pub(crate) const fn marks(&self) -> OperationMarks {
        OperationMarks { restored: self.restored }
    }
}
