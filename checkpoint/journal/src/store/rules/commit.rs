//! The order of a commit's writes, and the rules for shapes and plans.

use reconciler_model::{id::Fence, ownership::ControllerId, time::Timestamp};

use super::{operations, operations::OperationRows, ownership};
use crate::{
    model::{
        event::{EventWrite, PassRow},
        record::{GroupWrite, RolloutWrite, ShapeRow, UsedPlan},
    },
    store::{Commit, StoreError},
};

/// A store's access to the remaining rows of a commit.
pub trait CommitRows: OperationRows {
    fn put_pass(&mut self, row: &PassRow) -> Result<(), Self::Fault>;

    fn current_shape(&mut self) -> Result<Option<ShapeRow>, Self::Fault>;

    fn put_shape(&mut self, row: &ShapeRow) -> Result<(), Self::Fault>;

    /// Returns false if the plan is stored already.
    fn insert_plan(&mut self, plan: &UsedPlan, at: Timestamp) -> Result<bool, Self::Fault>;

    fn put_group(&mut self, write: &GroupWrite) -> Result<(), Self::Fault>;

    fn put_rollout(&mut self, write: &RolloutWrite) -> Result<(), Self::Fault>;

    /// Appends an event, or counts it in its subject's latest one if it repeats that.
    fn put_event(&mut self, event: &EventWrite) -> Result<(), Self::Fault>;
}

/// Applies a commit of `controller`, which holds `fence`.
///
/// The store writes the rows of the records itself, since it needs only their final state. A
/// rejected commit may be partly applied, and the store must roll it back.
pub fn apply<R: CommitRows>(
    rows: &mut R,
    commit: &Commit,
    controller: &ControllerId,
    fence: Fence,
) -> Result<(), R::Fault> {
    let at = commit.at;
    commit.pass.iter().try_for_each(|pass| rows.put_pass(pass))?;
    if let Some(row) = &commit.shape {
        // Never replace a shape with an older one, or with different content under the same
        // generation.
        if let Some(present) = rows.current_shape()? {
            present.shape.may_become(&row.shape).map_err(StoreError::Shape)?;
        }
        rows.put_shape(row)?;
    }
    if let Some(plan) = &commit.used_plan
        && !rows.insert_plan(plan, at)?
    {
        return Err(StoreError::PlanUsed(plan.hash).into());
    }
    operations::apply(rows, commit, controller, fence)?;
    for write in &commit.records {
        ownership::inherit(rows, write, controller, fence)?;
        ownership::record(rows, write)?;
    }
    // After the records, which free capacity and determine whether a lease may be destroyed.
    commit.intents.iter().try_for_each(|intent| ownership::intend(rows, intent, controller, at))?;
    commit.groups.iter().try_for_each(|write| rows.put_group(write))?;
    commit.rollouts.iter().try_for_each(|write| rows.put_rollout(write))?;
    commit.events.iter().try_for_each(|event| rows.put_event(event))
}
