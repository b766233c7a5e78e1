//! Names from release 0.1 that have since been renamed or moved.
//!
//! Each module here is re-exported, hidden from the docs, by the public module of the same name, so
//! that programs written against the release still compile. New code uses the new names.
//! Renamed methods forward to their new names.

use alloc::{boxed::Box, sync::Arc};

use crate::{
    desired::RunNodeGroupSpec,
    effect::{HookRun, NodeManagerCommand},
    fold::Transition,
    reconcile::{Reason, Rule},
};

pub(crate) mod reconcile {
    pub use crate::reconcile::{ConvergenceStatus as Standing, Rule as Rung};
}

/// The decision for a slot in one pass. A [`Pass`](crate::reconcile::Pass) lists the decisions of
/// all slots by kind.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decision {
    /// The slot needs nothing.
    Steady,
    /// The slot waits.
    Wait(Reason),
    /// A command is dispatched.
    Command(NodeManagerCommand),
    /// A hook runs.
    Hook(Box<HookRun>),
    /// The slot gets its first record.
    Start(Arc<RunNodeGroupSpec>),
    /// The slot's record changes.
    Move(Transition),
}

impl Rule {
    /// The words before the name of the host that a slot waits for.
    pub const UNREACHABLE_HOST: &str = "unreachable host ";

    /// True if the slot waits for the restart budget. A rule has only the text of its wait, so
    /// prefer [`Wait::RestartBudget`](crate::reconcile::Wait::RestartBudget).
    pub fn awaits_restart_budget(&self) -> bool {
        // tidy: reads a released type that has no other field for it
        let Self::Retry { tries: 0, message } = self else { return false };
        message.as_str().starts_with("the restart budget")
    }
}
