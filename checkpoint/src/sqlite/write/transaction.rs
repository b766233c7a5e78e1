//! The tables under their writer: one transaction at a time, and what is known of them without asking.
//!
//! Upholds: the fence is compared in the same transaction as every write (C16). A commit has no savepoint, which would
//! copy each page that it touches: where one is refused, which is rare, the transaction is begun anew without it.

use std::{collections::BTreeMap, sync::Arc};

use reconciler_core::{id::OperationId, time::Timestamp};
use rusqlite::{Connection, ErrorCode};

use super::{
    commit::{Applied, Apply, Fault},
    event_dedup::Repeats,
    latest_steps::Current,
    prune,
    prune::Pruner,
};
use crate::{
    model::{operation::OpenOperation, retention::History},
    sqlite::{
        rows::{operation_lease, operation_lease::Holder, owner},
        scan_operations::open_operations,
    },
    store::{Commit, StoreError},
};

/// What the commits of one transaction came to.
#[derive(Debug, Default)]
pub(crate) struct Written {
    /// Rows that they touched.
    pub(crate) rows: u64,
    /// Operations that they closed or broke off.
    pub(crate) ended: Vec<OperationId>,
}

/// The database of a run, owned.
pub(crate) struct Tables {
    conn: Connection,
    holder: Holder,
    current: Current,
    repeats: Repeats,
    pruner: Pruner,
    /// The time of the newest commit.
    at: Timestamp,
    written: Written,
}

impl Tables {
    /// The tables behind `conn`, in which `open` was found at `at`.
    pub(crate) fn new(
        conn: Connection,
        holder: Holder,
        (open, repeats): (&[OpenOperation], Repeats),
        at: Timestamp,
    ) -> Self {
        let (current, pruner, written) = (Current::of(open), Pruner::new(), Written::default());
        Self { conn, holder, current, repeats, pruner, at, written }
    }

    /// Begins a transaction, unless another driver took the run.
    pub(crate) fn begin(&self) -> Result<(), StoreError> {
        self.run("BEGIN IMMEDIATE")?;
        let (mine, present) = (self.holder.fence, owner::fence(&self.conn).map_err(failure)?);
        if present == mine { Ok(()) } else { Err(StoreError::Fenced { mine, present }) }
    }

    /// Writes the rows of a commit. After a refusal some of them may stand, until [`redo`](Self::redo).
    pub(crate) fn apply(&mut self, commit: &Commit) -> Result<(), StoreError> {
        self.write(|apply| apply.commit(commit))
    }

    fn write(&mut self, rows: impl FnOnce(&mut Apply<'_>) -> Applied) -> Result<(), StoreError> {
        let mut apply = Apply::new(&self.conn, &self.holder, &mut self.current, &mut self.repeats);
        rows(&mut apply).map_err(|fault| match fault {
            Fault::Refused(refusal) => refusal,
            Fault::Sql(error) => failure(error),
        })?;
        let Apply { rows, ended, .. } = apply;
        self.written.rows = self.written.rows.saturating_add(rows);
        for operation in ended {
            self.current.forget(operation);
            self.pruner.note_end();
            self.written.ended.push(operation);
        }
        Ok(())
    }

    /// Applies these commits again, in a fresh transaction after a rollback.
    pub(crate) fn redo<'a>(
        &mut self,
        mut commits: impl Iterator<Item = &'a Commit>,
    ) -> Result<(), StoreError> {
        self.current = Current::of(&open_operations(&self.conn, &mut Vec::new()).map_err(failure)?);
        self.repeats = Repeats::read(&self.conn).map_err(failure)?;
        commits.try_for_each(|commit| self.apply(commit))
    }

    /// Ends the transaction of `commits` with its sync. Their records are written only now, each as the last of them left
    /// it: a slot goes through several passes between two effects.
    pub(crate) fn keep<'a>(
        &mut self,
        commits: impl Iterator<Item = &'a Commit>,
    ) -> Result<Written, StoreError> {
        let (mut records, mut now) = (BTreeMap::new(), Timestamp::ZERO);
        for commit in commits {
            records.extend(commit.records.iter().map(|write| (write.slot(), write)));
            now = now.max(commit.at);
        }
        self.at = self.at.max(now);
        self.write(|apply| records.values().try_for_each(|write| apply.record(write)))?;
        if self.pruner.after(&self.conn, self.written.rows, now).map_err(failure)? {
            self.repeats.forget_pruned(&self.conn).map_err(failure)?;
        }
        self.run("COMMIT")?;
        Ok(std::mem::take(&mut self.written))
    }

    /// Ends the transaction without its rows, if the database has not done so itself.
    pub(crate) fn undo(&mut self) -> Result<(), StoreError> {
        self.written = Written::default();
        if self.conn.is_autocommit() { Ok(()) } else { self.run("ROLLBACK") }
    }

    /// Gives the leases back, so that nobody has to wait for their end. A writer that `has_written` bounds the history
    /// as well: it may not have lived until each kind had its turn.
    pub(crate) fn leave(&self, has_written: bool) -> Result<(), StoreError> {
        self.begin()?;
        operation_lease::give_back(&self.conn, self.holder.fence, self.at).map_err(failure)?;
        if has_written {
            prune::prune(&self.conn, self.at, History::bound).map_err(failure)?;
        }
        self.run("COMMIT")
    }

    /// Moves the write-ahead log into the file; gives how many of its pages a reader kept from it.
    pub(crate) fn move_log(&self) -> Result<u32, StoreError> {
        let left = self.conn.query_row("PRAGMA wal_checkpoint(PASSIVE)", [], |row| {
            Ok(row.get::<_, i64>(1)?.saturating_sub(row.get(2)?).max(0))
        });
        Ok(u32::try_from(left.map_err(failure)?).unwrap_or(u32::MAX))
    }

    fn run(&self, sql: &str) -> Result<(), StoreError> {
        self.conn.prepare_cached(sql).and_then(|mut it| it.execute([])).map(drop).map_err(failure)
    }
}

/// Names a failure of the database.
fn failure(error: rusqlite::Error) -> StoreError {
    match error.sqlite_error_code() {
        Some(ErrorCode::DiskFull) => StoreError::Full(Arc::new(error)),
        Some(_) | None => StoreError::Database(Arc::new(error)),
    }
}
