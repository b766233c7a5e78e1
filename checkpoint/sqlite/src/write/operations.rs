//! The SQL for operations, steps and operation leases.

use checkpoint_journal::{
    model::{
        operation::{OperationRow, OperationStatus},
        step::{StepRow, StepWrite},
    },
    store::rules::operations::{Ending, OperationRows, SettledStep, StoredStep},
};
use reconciler_model::{
    checkpoint::{Direction, OperationCheckpoint, OperationMarks, StepCheckpoint},
    effect::{ActionKind, CommandKind, Intent},
    id::{GroupId, OperationId, PlanHash, StepId},
    ownership::OperationLease,
    time::Timestamp,
};
use rusqlite::{OptionalExtension, Row, params};

use super::{
    commit::{Applied, Apply, Fault},
    latest_steps::LatestStep,
};
use crate::{
    checksum::sum,
    codec::{direction, num, number, parsed, time},
    rows::operation_lease,
};

impl OperationRows for Apply<'_> {
    fn insert_operation(&mut self, row: OperationRow) -> Result<bool, Fault> {
        let rollback = row
            .compensation
            .map(|target| self.encode_specs("a rollback target", &target))
            .transpose()?;
        let sum = rollback.as_ref().map(|json| sum(&[&num(row.id.get()).to_le_bytes(), json]));
        let sql = "INSERT INTO operation (id, node_group, plan, fence, status, checkpoint, goals, \
                   opened_at, updated_at, compensation, sum) \
                   VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?8, ?9, ?10) ON CONFLICT DO NOTHING";
        let values = params![
            num(row.id.get()),
            row.group.as_str(),
            row.plan.to_string(),
            num(row.fence.get()),
            row.status.as_str(),
            row.checkpoint.as_ref().ok().map(ToString::to_string),
            row.goals,
            time(row.opened_at),
            rollback,
            sum
        ];
        Ok(self.run(sql, values)? > 0)
    }

    fn is_open(&mut self, id: OperationId) -> Result<bool, Fault> {
        let sql = "SELECT 1 FROM operation WHERE id = ?1 AND status = 'active'";
        Ok(self.prepare(sql)?.exists([num(id.get())])?)
    }

    fn direction(&mut self, id: OperationId) -> Result<Option<Direction>, Fault> {
        let sql = "SELECT direction FROM operation WHERE id = ?1 AND status = 'active'";
        Ok(self.prepare(sql)?.query_row([num(id.get())], direction).optional()?)
    }

    fn marks(&mut self, id: OperationId) -> Result<Option<OperationMarks>, Fault> {
        let sql = "SELECT restored FROM operation WHERE id = ?1 AND status = 'active'";
        let read = |row: &Row<'_>| Ok(OperationMarks { restored: row.get("restored")? });
        Ok(self.prepare(sql)?.query_row([num(id.get())], read).optional()?)
    }

    fn set_rollback(&mut self, id: OperationId, plan: PlanHash) -> Result<bool, Fault> {
        let sql = "UPDATE operation SET direction = ?2, rollback_plan = ?3, restored = NULL \
                   WHERE id = ?1 AND status = 'active'";
        let values = params![num(id.get()), Direction::Rollback.as_str(), plan.to_string()];
        Ok(self.run(sql, values)? > 0)
    }

    fn set_restored(&mut self, id: OperationId, proven: bool) -> Result<bool, Fault> {
        let sql = "UPDATE operation SET restored = ?2 WHERE id = ?1 AND status = 'active'";
        Ok(self.run(sql, params![num(id.get()), proven])? > 0)
    }

    fn set_checkpoint(
        &mut self,
        id: OperationId,
        checkpoint: OperationCheckpoint,
        at: Timestamp,
    ) -> Applied {
        let sql = "UPDATE operation SET updated_at = ?2, checkpoint = ?3 WHERE id = ?1";
        self.run(sql, params![num(id.get()), time(at), checkpoint.to_string()]).map(drop)
    }

    fn close(&mut self, id: OperationId, ending: Ending) -> Result<bool, Fault> {
        let sql = "UPDATE operation SET status = ?2, checkpoint = coalesce(?3, checkpoint), \
                   superseded_by = ?4, updated_at = ?5, closed_at = ?5 \
                   WHERE id = ?1 AND status = 'active'";
        let values = params![
            num(id.get()),
            ending.status.as_str(),
            ending.checkpoint.map(|own| own.to_string()),
            ending.superseded_by.map(|id| num(id.get())),
            time(ending.at)
        ];
        Ok(self.run(sql, values)? > 0)
    }

    fn abort(
        &mut self,
        id: OperationId,
        status: OperationStatus,
        at: Timestamp,
    ) -> Result<bool, Fault> {
        let sql = "UPDATE operation SET status = ?2, updated_at = ?3, closed_at = ?3 \
                   WHERE id = ?1 AND (status = 'active' OR closed_at IS NULL)";
        let was_open = self.run(sql, params![num(id.get()), status.as_str(), time(at)])? > 0;
        if was_open {
            self.repair(id)?;
        }
        Ok(was_open)
    }

    fn unclosed(&mut self, group: &GroupId) -> Result<Vec<OperationId>, Fault> {
        let sql = "SELECT id FROM operation \
                   WHERE node_group = ?1 AND (status = 'active' OR closed_at IS NULL)";
        let read = |row: &Row<'_>| number(row, "id").map(OperationId::new);
        Ok(self.prepare(sql)?.query_map([group.as_str()], read)?.collect::<Result<_, _>>()?)
    }

    fn insert_step(&mut self, row: StepRow, intent: &Intent) -> Result<bool, Fault> {
        let sql = "INSERT INTO step VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11, ?12, \
                   '', ?13, NULL, ?14, ?15, NULL) ON CONFLICT DO NOTHING";
        let values = params![
            num(row.step.get()),
            num(row.operation.get()),
            row.slot.to_string(),
            num(row.attempt.ordinal.get()),
            row.attempt.uuid.as_bytes(),
            row.provider.as_str(),
            row.command.as_str(),
            row.key.to_string(),
            num(row.fence.get()),
            num(intent.timeout.get()),
            self.encode_specs("an intent", &intent.action)?,
            row.checkpoint.as_ref().ok().map(ToString::to_string),
            time(row.started_at),
            row.direction.as_str(),
            row.inverse.map(CommandKind::as_str)
        ];
        let is_new = self.run(sql, values)? > 0;
        if let StepRow { step, operation, command, direction, checkpoint: Ok(checkpoint), .. } = row
            && is_new
        {
            self.current
                .begin(step, LatestStep { operation, kind: command, direction, checkpoint });
        }
        Ok(is_new)
    }

    fn stored_step(&mut self, step: StepId) -> Result<Option<StoredStep>, Fault> {
        if let Some(latest) = self.current.get(step) {
            let (operation, direction) = (latest.operation, latest.direction);
            let (slot, mark) = (latest.checkpoint.slot.clone(), Some(latest.checkpoint.mark));
            return Ok(Some(StoredStep { operation, slot, direction, mark }));
        }
        let sql = "SELECT operation, slot, checkpoint, direction FROM step WHERE id = ?1";
        let read = |row: &Row<'_>| {
            let checkpoint = row.get_ref("checkpoint")?.as_str()?.parse::<StepCheckpoint>().ok();
            Ok(StoredStep {
                operation: OperationId::new(number(row, "operation")?),
                slot: parsed(row, "slot")?,
                direction: direction(row)?,
                mark: checkpoint.map(|checkpoint| checkpoint.mark),
            })
        };
        Ok(self.prepare(sql)?.query_row([num(step.get())], read).optional()?)
    }

    fn settle_step(&mut self, write: &StepWrite, step: SettledStep) -> Applied {
        self.current.settle(write.step, step.checkpoint.mark);
        self.current.note_hold(step.operation, write.step, &step.checkpoint);
        // The full command helps to investigate an unknown outcome. A finished step needs only its
        // kind, and so it must stay finished.
        let sql = "UPDATE step SET checkpoint = ?2, result = ?3, \
                   finished_at = coalesce(?4, finished_at), \
                   command = CASE WHEN ?4 IS NULL THEN command ELSE x'' END, \
                   failure = CASE WHEN ?5 THEN failure ELSE ?6 END WHERE id = ?1";
        let values = params![
            num(write.step.get()),
            step.checkpoint.to_string(),
            write.result.as_str(),
            write.finished_at.map(time),
            step.keeps_failure,
            step.failure.map(|failure| failure.to_string())
        ];
        self.run(sql, values).map(drop)
    }

    fn deciding_steps(&self, id: OperationId) -> Vec<(ActionKind, StepCheckpoint)> {
        self.current.deciding(id)
    }

    fn put_lease(&mut self, id: OperationId, lease: OperationLease) -> Applied {
        operation_lease::put(self.conn, id, &lease, &self.holder.machine, None)?;
        self.rows = self.rows.saturating_add(1);
        Ok(())
    }

    fn renew_lease(&mut self, id: OperationId, at: Timestamp) -> Applied {
        let renewed = operation_lease::renew(self.conn, id, at)?;
        self.rows = self.rows.saturating_add(renewed as u64);
        Ok(())
    }

    fn clear_handoff_target(&mut self, id: OperationId) -> Applied {
        let sql =
            "UPDATE operation_lease SET target = NULL WHERE operation = ?1 AND target IS NOT NULL";
        self.run(sql, [num(id.get())]).map(drop)
    }

    fn drop_lease(&mut self, id: OperationId) -> Applied {
        self.ended.push(id);
        self.run("DELETE FROM operation_lease WHERE operation = ?1", [num(id.get())]).map(drop)
    }
}
