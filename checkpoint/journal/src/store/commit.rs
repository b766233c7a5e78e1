//! A commit: the writes of one pass.

use reconciler_model::{effect::Intent, time::Timestamp};

use crate::model::{
    event::{EventWrite, PassRow},
    operation::OperationWrite,
    record::{GroupWrite, RecordWrite, RolloutWrite, ShapeRow, UsedPlan},
    step::StepWrite,
};

/// The writes of one pass, applied atomically.
///
/// One commit may open an operation, add steps to it and close it. Operations are opened before the
/// steps are written, and closed afterwards.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Commit {
    /// The time of the pass. It applies to every write that has no time of its own.
    pub at: Timestamp,
    /// The statistics of the pass.
    pub pass: Option<PassRow>,
    /// A new shape, or the current one with a new file digest.
    pub shape: Option<ShapeRow>,
    /// The plan that this commit confirms.
    pub used_plan: Option<UsedPlan>,
    /// Changes to operations.
    pub operations: Vec<OperationWrite>,
    /// Results of earlier steps.
    pub steps: Vec<StepWrite>,
    /// The effects to dispatch next. Each becomes a pending step.
    pub intents: Vec<Intent>,
    /// Records that changed.
    pub records: Vec<RecordWrite>,
    /// Group holds that changed.
    pub groups: Vec<GroupWrite>,
    /// Rollouts that started, progressed or ended.
    pub rollouts: Vec<RolloutWrite>,
    /// Events for the history.
    pub events: Vec<EventWrite>,
}

impl Commit {
    /// True if there is nothing to write. An empty commit still gets a result, but costs no sync.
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
