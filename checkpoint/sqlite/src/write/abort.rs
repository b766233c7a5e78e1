//! Repairs the unreadable rows of an operation that is aborted.
//!
//! Unreadable columns of an aborted operation are reset to neutral values, so that it becomes
//! ordinary history. Identifying columns (id, group, plan and fence; a step's slot, attempt and
//! key) are never invented. A row in which those are unreadable stays until compaction deletes it.

use checkpoint_journal::model::{operation::OperationRow, step::StepRow};
use reconciler_model::{
    checkpoint::{
        Direction, OperationCheckpoint, OperationMarks, StepCheckpoint, StepMark, derive_operation,
    },
    effect::CommandKind,
    id::{LogicalNodeId, OperationId},
};
use rusqlite::{Row, params};

use super::commit::{Applied, Apply, Fault};
use crate::{
    codec::{direction, num, parsed_if_any},
    rows::{from_row::FromRow as _, operation::compensation},
    scan_operations::steps_of,
};

impl Apply<'_> {
    /// Makes an aborted operation and its steps readable.
    pub(super) fn repair(&mut self, id: OperationId) -> Applied {
        self.repair_steps(id)?;
        self.repair_operation(id)
    }

    fn repair_steps(&mut self, id: OperationId) -> Applied {
        let sql = format!("SELECT {} FROM step WHERE operation = ?1", StepRow::COLUMNS);
        let repaired = |row: &Row<'_>| -> rusqlite::Result<Option<RepairedStep>> {
            let read = StepRow::read(row);
            let is_intact = read.as_ref().is_ok_and(|step| step.checkpoint.is_ok());
            if is_intact { Ok(None) } else { RepairedStep::of(row).map(Some) }
        };
        let found: Vec<Option<RepairedStep>> =
            self.prepare(&sql)?.query_map([num(id.get())], repaired)?.collect::<Result<_, _>>()?;
        for step in found.into_iter().flatten() {
            let sql = "UPDATE step SET checkpoint = coalesce(?2, checkpoint), direction = ?3, \
                       inverse = ?4, result = coalesce(?5, result) WHERE id = ?1";
            let RepairedStep { id, checkpoint, direction, inverse, result } = step;
            let checkpoint = checkpoint.map(|checkpoint| checkpoint.to_string());
            let inverse = inverse.map(CommandKind::as_str);
            self.run(sql, params![id, checkpoint, direction.as_str(), inverse, result])?;
        }
        Ok(())
    }

    fn repair_operation(&mut self, id: OperationId) -> Applied {
        let sql = format!("SELECT {} FROM operation WHERE id = ?1", OperationRow::COLUMNS);
        let read = |row: &Row<'_>| {
            let read = OperationRow::read(row);
            let is_intact = read.as_ref().is_ok_and(|operation| operation.checkpoint.is_ok());
            let target_ok = compensation(row, self.env_values).is_ok();
            let plan_ok = parsed_if_any::<reconciler_model::id::PlanHash>(row, "rollback_plan");
            let checkpoint: Result<OperationCheckpoint, _> =
                row.get_ref("checkpoint")?.as_str().unwrap_or_default().parse();
            Ok((
                is_intact,
                direction(row).unwrap_or_default(),
                target_ok,
                plan_ok.is_ok(),
                checkpoint.is_ok(),
            ))
        };
        let (is_intact, direction, target_ok, plan_ok, checkpoint_ok) =
            self.prepare(&sql)?.query_row([num(id.get())], read)?;
        if is_intact {
            return Ok(());
        }
        let checkpoint = (!checkpoint_ok).then(|| self.derived(id)).transpose()?;
        let sql = "UPDATE operation SET direction = ?2, checkpoint = coalesce(?3, checkpoint), \
                   compensation = CASE WHEN ?4 THEN compensation END, \
                   sum = CASE WHEN ?4 THEN sum END, \
                   rollback_plan = CASE WHEN ?5 THEN rollback_plan END WHERE id = ?1";
        let values =
            params![num(id.get()), Direction::as_str(direction), checkpoint, target_ok, plan_ok];
        self.run(sql, values).map(drop)
    }

    /// Derives an operation's checkpoint from its readable steps.
    fn derived(&self, id: OperationId) -> Result<String, Fault> {
        let steps = steps_of(self.conn, id, &mut Vec::new())?.into_iter();
        let steps = steps.filter_map(|step| Some((step.command, step.checkpoint.ok()?)));
        Ok(derive_operation(steps, OperationMarks::default()).to_string())
    }
}

/// Replacement values for an unreadable step.
struct RepairedStep {
    id: i64,
    /// `None` if the checkpoint is readable, or if the slot is not.
    checkpoint: Option<StepCheckpoint>,
    direction: Direction,
    inverse: Option<CommandKind>,
    /// An empty string, if the stored result is not valid text.
    result: Option<&'static str>,
}

impl RepairedStep {
    fn of(row: &Row<'_>) -> rusqlite::Result<Self> {
        let text = |column| row.get_ref(column).map(|value| value.as_str().unwrap_or_default());
        let slot: Option<LogicalNodeId> = text("slot")?.parse().ok();
        let unknown = text("checkpoint")?.parse::<StepCheckpoint>().is_err();
        // The step's outcome can no longer be known, so mark it as ambiguous.
        let ambiguous = |slot| StepCheckpoint::new(slot, StepMark::AmbiguousEffect);
        Ok(Self {
            id: row.get("id")?,
            checkpoint: slot.filter(|_| unknown).map(ambiguous),
            direction: Direction::from_name(text("direction")?).unwrap_or_default(),
            inverse: CommandKind::from_name(text("inverse")?),
            result: row.get_ref("result")?.as_str().is_err().then_some(""),
        })
    }
}
