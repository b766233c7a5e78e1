//! The operations, steps and operation leases of the in-memory store.

use std::sync::Arc;

use reconciler_model::{
    checkpoint::{Direction, OperationCheckpoint, OperationMarks, StepCheckpoint},
    effect::{ActionKind, Intent},
    id::{GroupId, OperationId, PlanHash, StepId},
    ownership::OperationLease,
    time::Timestamp,
};

use super::state::State;
use crate::{
    model::{
        operation::{OperationRow, OperationStatus},
        step::{StepRow, StepWrite},
    },
    store::{
        StoreError,
        rules::operations::{Ending, OperationRows, SettledStep, StoredStep},
    },
};

impl State {
    fn active(&mut self, id: OperationId) -> Option<&mut OperationRow> {
        self.operations.get_mut(&id).filter(|row| row.status == OperationStatus::Active)
    }
}

impl OperationRows for State {
    fn insert_operation(&mut self, row: OperationRow) -> Result<bool, StoreError> {
        Ok(self.operations.insert(row.id, row).is_none())
    }

    fn is_open(&mut self, id: OperationId) -> Result<bool, StoreError> {
        Ok(self.active(id).is_some())
    }

    fn direction(&mut self, id: OperationId) -> Result<Option<Direction>, StoreError> {
        Ok(self.active(id).map(|row| row.direction))
    }

    fn marks(&mut self, id: OperationId) -> Result<Option<OperationMarks>, StoreError> {
        Ok(self.active(id).map(|row| row.marks()))
    }

    fn set_rollback(&mut self, id: OperationId, plan: PlanHash) -> Result<bool, StoreError> {
        let Some(row) = self.active(id) else { return Ok(false) };
        (row.direction, row.rollback_plan, row.restored) = (Direction::Rollback, Some(plan), None);
        Ok(true)
    }

    fn set_restored(&mut self, id: OperationId, proven: bool) -> Result<bool, StoreError> {
        let Some(row) = self.active(id) else { return Ok(false) };
        row.restored = Some(proven);
        Ok(true)
    }

    fn set_checkpoint(
        &mut self,
        id: OperationId,
        checkpoint: OperationCheckpoint,
        at: Timestamp,
    ) -> Result<(), StoreError> {
        if let Some(row) = self.active(id) {
            (row.checkpoint, row.updated_at) = (Ok(checkpoint), at);
        }
        Ok(())
    }

    fn close(&mut self, id: OperationId, ending: Ending) -> Result<bool, StoreError> {
        let Some(row) = self.active(id) else { return Ok(false) };
        if let Some(checkpoint) = ending.checkpoint {
            row.checkpoint = Ok(checkpoint);
        }
        (row.status, row.superseded_by) = (ending.status, ending.superseded_by);
        (row.updated_at, row.closed_at) = (ending.at, Some(ending.at));
        Ok(true)
    }

    fn abort(
        &mut self,
        id: OperationId,
        status: OperationStatus,
        at: Timestamp,
    ) -> Result<bool, StoreError> {
        self.close(id, Ending { status, checkpoint: None, superseded_by: None, at })
    }

    fn unclosed(&mut self, group: &GroupId) -> Result<Vec<OperationId>, StoreError> {
        let open = self.operations.values().filter(|row| row.closed_at.is_none());
        Ok(open.filter(|row| row.group == *group).map(|row| row.id).collect())
    }

    fn insert_step(&mut self, row: StepRow, _intent: &Intent) -> Result<bool, StoreError> {
        Ok(self.steps.insert(row.step, Arc::new(row)).is_none())
    }

    fn stored_step(&mut self, step: StepId) -> Result<Option<StoredStep>, StoreError> {
        Ok(self.steps.get(&step).map(|row| StoredStep {
            operation: row.operation,
            slot: row.slot.clone(),
            direction: row.direction,
            mark: row.checkpoint.as_ref().ok().map(|checkpoint| checkpoint.mark),
        }))
    }

    fn settle_step(&mut self, write: &StepWrite, step: SettledStep) -> Result<(), StoreError> {
        if let Some(row) = self.steps.get_mut(&write.step).map(Arc::make_mut) {
            if !step.keeps_failure {
                row.failure = step.failure.map(|failure| failure.to_string().into());
            }
            row.checkpoint = Ok(step.checkpoint);
            row.result = write.result.clone();
            row.finished_at = write.finished_at.or(row.finished_at);
        }
        Ok(())
    }

    fn deciding_steps(&self, id: OperationId) -> Vec<(ActionKind, StepCheckpoint)> {
        let steps = self.steps.values().filter(|step| step.operation == id);
        steps.filter_map(|step| Some((step.command, step.checkpoint.clone().ok()?))).collect()
    }

    fn put_lease(&mut self, id: OperationId, lease: OperationLease) -> Result<(), StoreError> {
        self.leases.insert(id, lease);
        Ok(())
    }

    fn renew_lease(&mut self, id: OperationId, at: Timestamp) -> Result<(), StoreError> {
        let renewed = self.leases.get(&id).and_then(|lease| lease.renewed(at));
        renewed.map_or(Ok(()), |lease| self.put_lease(id, lease))
    }

    /// This store has no handoffs.
    fn clear_handoff_target(&mut self, _id: OperationId) -> Result<(), StoreError> {
        Ok(())
    }

    fn drop_lease(&mut self, id: OperationId) -> Result<(), StoreError> {
        self.leases.remove(&id);
        Ok(())
    }
}
