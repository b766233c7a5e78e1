//! The writer's database connection, its transactions and its caches.
//!
//! The fence is checked in the same transaction as every write. Commits do not use savepoints,
//! which would copy every page they touch. Instead, in the rare case that a commit is rejected, the
//! transaction is rolled back and replayed without it.

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::AtomicBool},
};

use checkpoint_journal::{
    model::{document::DocumentWrite, operation::OpenOperation, record::ShapeRow},
    store::{Commit, ResourceWrite, StoreError},
};
use reconciler_model::{id::OperationId, time::Timestamp};
use rusqlite::{Connection, ErrorCode};

use super::{
    commit::{Applied, Apply, Fault},
    event_dedup::EventDedup,
    latest_steps::LatestSteps,
    prune::Pruner,
    thread::Job,
};
use crate::{
    env_values::EnvValues,
    replica::{capture, capture::Log},
    rows::{document, operation_lease, operation_lease::Holder, owner},
    scan_operations::open_operations,
};

/// A summary of one transaction.
#[derive(Debug, Default)]
pub(crate) struct Written {
    /// The number of rows changed.
    pub(crate) rows: u64,
    /// The operations that were closed or aborted.
    pub(crate) ended: Vec<OperationId>,
}

/// The database of a run, opened for writing.
pub(crate) struct Database {
    conn: Connection,
    holder: Holder,
    current: LatestSteps,
    event_dedup: EventDedup,
    env_values: EnvValues,
    pruner: Pruner,
    /// The time of the newest commit.
    at: Timestamp,
    written: Written,
    /// The log that must store a transaction before it commits, if the journal is replicated.
    log: Option<Box<dyn Log>>,
    /// True if the log may have a transaction that this copy has not committed.
    is_behind_log: bool,
}

impl Database {
    /// Wraps `conn`. `open` are the open operations that the recovery scan found at `at`.
    pub(crate) fn new(
        conn: Connection,
        holder: Holder,
        (open, event_dedup): (&[OpenOperation], EventDedup),
        env_values: EnvValues,
        at: Timestamp,
    ) -> Self {
        let (current, pruner, written) = (LatestSteps::of(open), Pruner::new(), Written::default());
        Self {
            conn,
            holder,
            current,
            event_dedup,
            env_values,
            pruner,
            at,
            written,
            log: None,
            is_behind_log: false,
        }
    }

    /// Takes the retention limits from `shape`, if there is one.
    pub(crate) fn pruning_as(mut self, shape: Option<&ShapeRow>) -> Self {
        self.follow(shape);
        self
    }

    fn follow(&mut self, shape: Option<&ShapeRow>) {
        if let Some(row) = shape {
            self.pruner.follow(&row.shape.run_settings().retention);
        }
    }

    pub(crate) fn logging_to(self, log: Option<Box<dyn Log>>) -> Self {
        Self { log, ..self }
    }

    /// Begins a transaction. Fails if another driver has taken over the run.
    pub(crate) fn begin(&self) -> Result<(), StoreError> {
        self.run("BEGIN IMMEDIATE")?;
        let (mine, present) = (self.holder.fence, owner::fence(&self.conn).map_err(failure)?);
        if present == mine { Ok(()) } else { Err(StoreError::Fenced { mine, present }) }
    }

    /// Writes the rows of a commit. A rejected commit may be partly applied, so roll back and
    /// [`redo`](Self::redo).
    pub(crate) fn apply(
        &mut self,
        commit: &Commit,
        writes: &[ResourceWrite],
    ) -> Result<(), StoreError> {
        self.write(|apply| apply.commit(commit, writes))
    }

    fn write(&mut self, rows: impl FnOnce(&mut Apply<'_>) -> Applied) -> Result<(), StoreError> {
        let mut apply = Apply::new(
            &self.conn,
            &self.holder,
            &mut self.current,
            &mut self.event_dedup,
            &mut self.env_values,
        );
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
        mut jobs: impl Iterator<Item = &'a Job>,
    ) -> Result<(), StoreError> {
        self.current = LatestSteps::of(
            &open_operations(&self.conn, &self.env_values, &mut Vec::new()).map_err(failure)?,
        );
        self.event_dedup = EventDedup::read(&self.conn).map_err(failure)?;
        jobs.try_for_each(|(_, commit, writes)| self.apply(commit, writes))
    }

    /// Writes the rows of resources, in order.
    pub(crate) fn write_resources<'a>(
        &mut self,
        mut writes: impl Iterator<Item = &'a ResourceWrite>,
    ) -> Result<(), StoreError> {
        self.write(|apply| writes.try_for_each(|write| apply.resource(write)))
    }

    /// Commits and syncs the transaction of `commits`.
    ///
    /// Records are written only here, in their final state, because a slot can change several times
    /// in one batch.
    pub(crate) fn commit<'a>(
        &mut self,
        commits: impl Iterator<Item = &'a Commit>,
        closing: &AtomicBool,
    ) -> Result<Written, StoreError> {
        let (mut records, mut now) = (BTreeMap::new(), Timestamp::ZERO);
        for commit in commits {
            records.extend(commit.records.iter().map(|write| (write.slot(), write)));
            now = now.max(commit.at);
            self.follow(commit.shape.as_ref());
        }
        self.at = self.at.max(now);
        self.write(|apply| records.values().try_for_each(|write| apply.record(write)))?;
        if self.pruner.after(&self.conn, self.written.rows, now).map_err(failure)? {
            self.event_dedup.forget_pruned(&self.conn).map_err(failure)?;
        }
        self.finish(closing)?;
        Ok(std::mem::take(&mut self.written))
    }

    /// Commits and syncs a transaction that consists of `writes`.
    pub(crate) fn commit_documents(
        &mut self,
        writes: &[DocumentWrite],
        closing: &AtomicBool,
    ) -> Result<(), StoreError> {
        document::write(&self.conn, writes).map_err(failure)?;
        self.finish(closing)
    }

    /// Commits the transaction, once the log has it.
    fn finish(&mut self, closing: &AtomicBool) -> Result<(), StoreError> {
        if let Some(log) = &mut self.log
            && !capture::ship(&self.conn, &mut **log, closing, &mut self.is_behind_log)
                .map_err(failure)?
        {
            let mine = self.holder.fence;
            return Err(StoreError::Fenced { mine, present: mine.next() });
        }
        self.run("COMMIT").inspect(|()| self.is_behind_log = false)
    }

    /// True if the failed transaction may be in the log, and so must not be written again.
    pub(crate) const fn is_behind_log(&self) -> bool {
        self.is_behind_log
    }

    /// Rolls the transaction back, unless the database has already done so.
    pub(crate) fn roll_back(&mut self) -> Result<(), StoreError> {
        self.written = Written::default();
        if self.conn.is_autocommit() { Ok(()) } else { self.run("ROLLBACK") }
    }

    /// Releases the operation leases on shutdown, so that the next owner need not wait.
    ///
    /// If `has_written`, also prunes the history, since the writer may exit before each kind had
    /// its turn.
    pub(crate) fn close(&mut self, has_written: bool) -> Result<(), StoreError> {
        self.begin()?;
        operation_lease::release_all(&self.conn, self.holder.fence, self.at).map_err(failure)?;
        if has_written {
            self.pruner.all(&self.conn, self.at).map_err(failure)?;
        }
        self.finish(&AtomicBool::new(true))
    }

    /// Checkpoints the write-ahead log. Returns the number of pages left in it because of a reader.
    pub(crate) fn checkpoint_log(&self) -> Result<u32, StoreError> {
        let left = self.conn.query_row("PRAGMA wal_checkpoint(PASSIVE)", [], |row| {
            Ok(row.get::<_, i64>(1)?.saturating_sub(row.get(2)?).max(0))
        });
        Ok(u32::try_from(left.map_err(failure)?).unwrap_or(u32::MAX))
    }

    fn run(&self, sql: &str) -> Result<(), StoreError> {
        self.conn.prepare_cached(sql).and_then(|mut it| it.execute([])).map(drop).map_err(failure)
    }
}

/// Converts a database error.
fn failure(error: rusqlite::Error) -> StoreError {
    match error.sqlite_error_code() {
        Some(ErrorCode::DiskFull) => StoreError::Full(Arc::new(error)),
        Some(_) | None => StoreError::Database(Arc::new(error)),
    }
}
