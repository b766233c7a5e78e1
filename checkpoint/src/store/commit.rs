//! The seam between the driver and whatever keeps its journal: submit and poll.
//!
//! Submitting never waits for the disk, and polling never waits at all, so that a simulator can complete commits
//! in an order of its own. What is submitted up to a flush can share one sync. Answers come in the order of submission.

use reconciler_core::{effect::Intent, time::Timestamp};

use crate::model::{
    event::{EventWrite, PassRow},
    operation::OperationWrite,
    record::{GroupWrite, RecordWrite, RolloutWrite, ShapeRow, UsedPlan},
    step::StepWrite,
};

/// Everything that one pass wants written: all of it, or nothing.
///
/// The parts are applied in the order of the fields. An operation may be opened, get steps and be closed in one
/// commit; closing comes last.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Commit {
    /// When the pass ran: the time of everything here that has none of its own.
    pub at: Timestamp,
    /// The pass itself.
    pub pass: Option<PassRow>,
    /// A new shape, or the present one with a new file digest.
    pub shape: Option<ShapeRow>,
    /// The plan that is confirmed.
    pub used_plan: Option<UsedPlan>,
    /// Operations that are opened and closed.
    pub operations: Vec<OperationWrite>,
    /// Results of earlier steps.
    pub steps: Vec<StepWrite>,
    /// Effects that are to happen next; each becomes a step that is pending.
    pub intents: Vec<Intent>,
    /// Records that changed.
    pub records: Vec<RecordWrite>,
    /// Group holds that changed.
    pub groups: Vec<GroupWrite>,
    /// Updates that began, moved or ended.
    pub rollouts: Vec<RolloutWrite>,
    /// What there is to tell.
    pub events: Vec<EventWrite>,
}

impl Commit {
    /// True if there is nothing to write; such a commit is answered, and costs no sync.
    pub fn is_empty(&self) -> bool {
        let Self {
            at: _,
            pass,
            shape,
            used_plan,
            operations,
            steps,
            intents,
            records,
            groups,
            rollouts,
            events,
        } = self;
        pass.is_none()
            && shape.is_none()
            && used_plan.is_none()
            && operations.is_empty()
            && steps.is_empty()
            && intents.is_empty()
            && records.is_empty()
            && groups.is_empty()
            && rollouts.is_empty()
            && events.is_empty()
    }
}
