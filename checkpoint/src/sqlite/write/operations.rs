//! Applies operation and step writes to the database.

use reconciler_core::{
    checkpoint::{
        Direction, OperationCheckpoint, OperationMarks, StepCheckpoint, derive_operation,
    },
    effect::{CommandKind, Intent},
    id::OperationId,
    ownership::{LeaseLength, OperationLease},
    plan::inverse,
    time::Timestamp,
};
use rusqlite::{OptionalExtension, params};

use super::{
    commit::{Applied, Apply, Fault, encode},
    latest_steps::LatestStep,
};
use crate::{
    model::{
        operation::{OperationStatus, OperationWrite},
        step::StepWrite,
    },
    sqlite::{
        checksum::sum,
        codec::{direction, num, number, parsed, time},
        rows::{operation_lease, operation_lease::Holder},
    },
    store::{StoreError, rules::ownership},
};

impl Apply<'_> {
    pub(crate) fn open(&mut self, write: &OperationWrite, at: Timestamp) -> Applied {
        let OperationWrite::Open { id, group, plan, goals, compensation } = write else {
            return Ok(());
        };
        let rollback = compensation
            .as_ref()
            .map(|rollback| encode("a rollback target", rollback))
            .transpose()?;
        let sum = rollback.as_ref().map(|json| sum(&[&num(id.get()).to_le_bytes(), json]));
        let sql = "INSERT INTO operation (id, node_group, plan, fence, status, checkpoint, goals, \
                   opened_at, updated_at, compensation, sum) \
                   VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?8, ?9, ?10) ON CONFLICT DO NOTHING";
        let values = params![
            num(id.get()),
            group.as_str(),
            plan.to_string(),
            num(self.holder.fence.get()),
            OperationStatus::Active.as_str(),
            OperationCheckpoint::IntentPersisted.to_string(),
            goals,
            time(at),
            rollback,
            sum
        ];
        match self.run(sql, values)? {
            0 => Err(Fault::Refused(StoreError::OperationUsed(*id))),
            _inserted => {
                let Holder { controller, machine, fence } = self.holder;
                let length = LeaseLength::default();
                let begun = OperationLease::begun(controller.clone(), *fence, length, at);
                operation_lease::put(self.conn, *id, &begun, machine, None)?;
                self.rows = self.rows.saturating_add(1);
                Ok(())
            }
        }
    }

    pub(crate) fn close(&mut self, write: &OperationWrite, at: Timestamp) -> Applied {
        match write {
            OperationWrite::Abandon { group } => return self.abandon(group, at),
            OperationWrite::Break { id } => return self.abort(*id, at),
            OperationWrite::Open { .. }
            | OperationWrite::TurnBack { .. }
            | OperationWrite::Restored { .. }
            | OperationWrite::GoOn { .. }
            | OperationWrite::Close { .. } => {}
        }
        let OperationWrite::Close { id, outcome, superseded_by } = write else { return Ok(()) };
        // Without a new checkpoint the stored one is kept, even if it is unreadable.
        let sql = "UPDATE operation SET status = ?2, checkpoint = coalesce(?3, checkpoint), \
                   superseded_by = ?4, updated_at = ?5, closed_at = ?5 \
                   WHERE id = ?1 AND status = 'active'";
        let values = params![
            num(id.get()),
            OperationStatus::Closed(*outcome).as_str(),
            outcome.checkpoint().map(|own| own.to_string()),
            superseded_by.map(|id| num(id.get())),
            time(at)
        ];
        match self.run(sql, values)? {
            0 => Err(Fault::Refused(StoreError::OperationNotOpen(*id))),
            _closed => self.end(*id),
        }
    }

    /// Deletes the lease of a closed operation.
    pub(crate) fn end(&mut self, id: OperationId) -> Applied {
        self.ended.push(id);
        self.run("DELETE FROM operation_lease WHERE operation = ?1", [num(id.get())]).map(drop)
    }

    /// Applies a change of direction or a rollback result. Returns the operation, whose checkpoint
    /// must then be derived again.
    pub(crate) fn apply_direction(
        &mut self,
        write: &OperationWrite,
    ) -> Result<Option<OperationId>, Fault> {
        let (id, changed) = match write {
            OperationWrite::TurnBack { id, plan } => {
                let sql = "UPDATE operation SET direction = ?2, rollback_plan = ?3, restored = NULL \
                           WHERE id = ?1 AND status = 'active'";
                let values = params![num(id.get()), Direction::Rollback.as_str(), plan.to_string()];
                let turned = self.run(sql, values)?;
                // Starting the rollback fulfils any handoff target.
                self.forget_target(*id)?;
                (id, turned)
            }
            OperationWrite::GoOn { id } => {
                self.forget_target(*id)?;
                let sql = "SELECT 1 FROM operation WHERE id = ?1 AND status = 'active'";
                (id, usize::from(self.prepare(sql)?.exists([num(id.get())])?))
            }
            OperationWrite::Restored { id, proven } => {
                let sql = "UPDATE operation SET restored = ?2 WHERE id = ?1 AND status = 'active'";
                (id, self.run(sql, params![num(id.get()), proven])?)
            }
            OperationWrite::Open { .. }
            | OperationWrite::Abandon { .. }
            | OperationWrite::Break { .. }
            | OperationWrite::Close { .. } => return Ok(None),
        };
        match changed {
            0 => Err(Fault::Refused(StoreError::OperationNotOpen(*id))),
            _turned => Ok(Some(*id)),
        }
    }

    fn forget_target(&mut self, id: OperationId) -> Applied {
        let sql =
            "UPDATE operation_lease SET target = NULL WHERE operation = ?1 AND target IS NOT NULL";
        self.run(sql, [num(id.get())]).map(drop)
    }

    /// Stores a step's result, even if its operation has already closed.
    pub(crate) fn step(&mut self, write: &StepWrite) -> Result<OperationId, Fault> {
        let (operation, checkpoint) = match self.current.settle(write.step, write.mark) {
            Some(latest) => (latest.operation, latest.checkpoint.clone()),
            None => self.settled_late(write)?,
        };
        self.current.note_hold(operation, write.step, &checkpoint);
        // The full command helps to investigate an unknown outcome. A finished step needs only its
        // kind.
        let sql = "UPDATE step SET checkpoint = ?2, result = ?3, finished_at = ?4, \
                   command = CASE WHEN ?4 IS NULL THEN command ELSE x'' END, \
                   failure = CASE WHEN ?5 THEN NULL ELSE coalesce(?6, failure) END WHERE id = ?1";
        let values = params![
            num(write.step.get()),
            checkpoint.to_string(),
            write.result.as_str(),
            write.finished_at.map(time),
            write.succeeded(),
            write.failure.map(|failure| failure.to_string())
        ];
        self.run(sql, values)?;
        Ok(operation)
    }

    /// The operation and the new checkpoint of a step that is no longer its slot's latest.
    fn settled_late(&self, write: &StepWrite) -> Result<(OperationId, StepCheckpoint), Fault> {
        self.prepare("SELECT operation, slot, checkpoint, direction FROM step WHERE id = ?1")?
            .query_row([num(write.step.get())], |row| {
                // An unreadable checkpoint must not block a newer result.
                let before = row.get_ref("checkpoint")?.as_str()?.parse::<StepCheckpoint>().ok();
                let mark = write.mark.settled(before.map(|before| before.mark), direction(row)?);
                let checkpoint = StepCheckpoint::new(parsed(row, "slot")?, mark);
                Ok((OperationId::new(number(row, "operation")?), checkpoint))
            })
            .optional()?
            .ok_or(Fault::Refused(StoreError::StepUnknown(write.step)))
    }

    /// The direction of an open operation. It cannot change between the intents of one commit, so
    /// it is cached.
    fn direction_of(&mut self, operation: OperationId) -> Result<Direction, Fault> {
        if let Some((_, found)) = self.last_direction.filter(|(of, _)| *of == operation) {
            return Ok(found);
        }
        let found = self
            .prepare("SELECT direction FROM operation WHERE id = ?1 AND status = 'active'")?
            .query_row([num(operation.get())], direction)
            .optional()?
            .ok_or(Fault::Refused(StoreError::OperationNotOpen(operation)))?;
        self.last_direction = Some((operation, found));
        Ok(found)
    }

    pub(crate) fn intent(&mut self, intent: &Intent, at: Timestamp) -> Applied {
        let (step, operation) = (intent.step, intent.operation);
        if intent.fence != self.holder.fence {
            let (found, mine) = (intent.fence, self.holder.fence);
            return Err(Fault::Refused(StoreError::IntentFence { step, found, mine }));
        }
        let (direction, kind) = (self.direction_of(operation)?, intent.action.kind());
        let checkpoint = StepCheckpoint::new(intent.slot.clone(), direction.pending());
        let sql = "INSERT INTO step VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11, ?12, \
                   '', ?13, NULL, ?14, ?15, NULL) ON CONFLICT DO NOTHING";
        let values = params![
            num(step.get()),
            num(operation.get()),
            intent.slot.to_string(),
            num(intent.attempt.ordinal.get()),
            intent.attempt.uuid.as_bytes(),
            intent.provider.as_str(),
            kind.as_str(),
            intent.key.to_string(),
            num(intent.fence.get()),
            num(intent.timeout.get()),
            encode("an intent", &intent.action)?,
            checkpoint.to_string(),
            time(at),
            direction.as_str(),
            inverse(kind).map(CommandKind::as_str)
        ];
        match self.run(sql, values)? {
            0 => Err(Fault::Refused(StoreError::StepUsed(step))),
            _inserted => {
                self.current.begin(step, LatestStep { operation, kind, direction, checkpoint });
                Ok(())
            }
        }
    }

    /// Derives an open operation's checkpoint from its steps.
    pub(crate) fn derive(&mut self, operation: OperationId, at: Timestamp) -> Applied {
        let restored: Option<Option<bool>> = self
            .prepare("SELECT restored FROM operation WHERE id = ?1 AND status = 'active'")?
            .query_row([num(operation.get())], |row| row.get("restored"))
            .optional()?;
        let Some(restored) = restored else { return Ok(()) };
        let deciding = self.current.deciding(operation).into_iter();
        let checkpoint = derive_operation(deciding, OperationMarks { restored }).to_string();
        let sql = "UPDATE operation SET updated_at = ?2, checkpoint = ?3 WHERE id = ?1";
        self.run(sql, params![num(operation.get()), time(at), checkpoint])?;
        // Every write to an operation renews its lease in the same transaction.
        let renewed = operation_lease::renew(self.conn, operation, at)?;
        self.rows = self.rows.saturating_add(renewed as u64);
        Ok(())
    }

    /// Updates the ownership row of an intent's attempt.
    pub(crate) fn own(&mut self, intent: &Intent, at: Timestamp) -> Applied {
        ownership::intend(self, intent, &self.holder.controller, at)
    }
}
