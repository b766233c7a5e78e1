//! The writer thread: applies commits as they come, keeps them in one transaction with one sync, then answers.
//!
//! Upholds: nothing is answered as kept before its sync (P2); after a failure nothing more is written (C15). The
//! transaction itself stands in `tables`.

use std::{
    collections::BTreeSet,
    io,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering},
        mpsc::{Receiver, RecvTimeoutError, Sender},
    },
    time::Duration,
};

use reconciler_core::id::{OperationId, PlanHash};
use rusqlite::ErrorCode;

use super::transaction::{Tables, Written};
use crate::{
    local::operation_lock::OperationLocks,
    store::{Commit, Committed, StoreError, Ticket, seal::seal},
};

/// From so many commits on a transaction takes no more, so that the first of them does not wait for ever.
const BATCH_MAX: usize = 256;
/// Pages in the write-ahead log that are worth moving when nothing else is to be done.
const IDLE_PAGES: u32 = 256;
/// Pages in the write-ahead log at which they are moved at once: 2 MiB, which bounds the log, a restart, and how long a
/// commit waits for the move. A log that goes back to its start is written faster than one that grows.
const BUSY_PAGES: u32 = 512;
/// How long the queue must be empty to count as idle.
const IDLE_AFTER: Duration = Duration::from_millis(250);
/// How long to wait for the lock of an operation: who takes one over holds it for one transaction.
const LOCK_PATIENCE: Duration = Duration::from_secs(5);

/// A commit on its way to the writer.
pub(crate) type Job = (Ticket, Commit);

/// What the writer is told.
pub(crate) enum Order {
    /// Write the rows of a commit, so that little is left to do when it is to be kept.
    Apply(Box<Job>),
    /// Keep what came before, and answer it.
    Sync,
}

/// Commits of one transaction.
struct Batch {
    done: Vec<(Job, Result<(), StoreError>)>,
    /// The one to be applied; nothing once the transaction is to be synced.
    next: Option<Job>,
    is_due: bool,
}

impl Batch {
    fn new(first: Job) -> Self {
        Self { done: Vec::new(), next: Some(first), is_due: false }
    }

    /// The commits that were not refused.
    fn applied(&self) -> impl Iterator<Item = &Commit> {
        self.done.iter().filter(|(_, result)| result.is_ok()).map(|((_, commit), _)| commit)
    }

    /// Notes what came of the present commit and takes the next one: all up to the next sync, and behind that what is
    /// waiting already.
    fn step(&mut self, result: Result<(), StoreError>, orders: &Receiver<Order>) {
        self.done.extend(self.next.take().map(|job| (job, result)));
        while self.next.is_none() && self.done.len() < BATCH_MAX {
            let order = if self.is_due { orders.try_recv().ok() } else { orders.recv().ok() };
            match order {
                Some(Order::Apply(job)) => self.next = Some(*job),
                Some(Order::Sync) => self.is_due = true,
                None => return,
            }
        }
    }
}

/// What the writer and its handle both see.
#[derive(Debug, Default)]
pub(crate) struct Shared {
    /// The fence that the journal was last seen to have.
    pub(crate) fence: AtomicU64,
    /// Syncs of the log and of the file.
    pub(crate) syncs: AtomicU64,
    /// Commits that were kept.
    pub(crate) commits: AtomicU64,
    /// Rows that they touched.
    pub(crate) rows: AtomicU64,
    /// Pages in the write-ahead log.
    pub(crate) log_pages: AtomicU32,
    /// True once the journal is being dropped.
    pub(crate) closing: AtomicBool,
    used: Mutex<BTreeSet<PlanHash>>,
}

impl Shared {
    /// Notes that a plan was confirmed.
    pub(crate) fn use_plan(&self, hash: PlanHash) {
        self.used.lock().unwrap_or_else(PoisonError::into_inner).insert(hash);
    }

    /// True if the plan was confirmed.
    pub(crate) fn is_used(&self, hash: &PlanHash) -> bool {
        self.used.lock().unwrap_or_else(PoisonError::into_inner).contains(hash)
    }
}

/// Calls the wake function once more when the thread ends, so that nobody waits for a writer that is gone.
pub(crate) struct Wake(pub(crate) Box<dyn Fn() + Send>);

impl Drop for Wake {
    fn drop(&mut self) {
        (self.0)();
    }
}

/// The state of the writer thread. The answers stand before `wake`, so that they are closed when it is called.
pub(crate) struct Writer {
    pub(crate) tables: Tables,
    pub(crate) locks: OperationLocks,
    pub(crate) jobs: Receiver<Order>,
    pub(crate) answers: Sender<Committed>,
    pub(crate) shared: Arc<Shared>,
    pub(crate) failed: Option<StoreError>,
    pub(crate) wake: Wake,
}

impl Writer {
    /// Runs until the handle is dropped and the queue is empty.
    pub(crate) fn run(mut self) {
        while let Some(first) = self.next_job() {
            let mut batch = self.gather(first);
            for ((ticket, commit), result) in &mut batch {
                let result = result.clone().map(|()| seal(std::mem::take(&mut commit.intents)));
                if self.answers.send(Committed { ticket: *ticket, result }).is_err() {
                    return;
                }
            }
            (self.wake.0)();
            // Only now: no effect waits while what was written is freed.
            drop(batch);
            self.move_log(BUSY_PAGES);
        }
        if self.failed.is_none() {
            // Leases that are not given back run out, and the next writer prunes.
            self.tables.leave(self.shared.rows.load(Ordering::Relaxed) > 0).unwrap_or_default();
        }
    }

    /// Waits for a commit; moves the log while none comes.
    fn next_job(&mut self) -> Option<Job> {
        loop {
            let order = if self.shared.log_pages.load(Ordering::Relaxed) < IDLE_PAGES {
                self.jobs.recv().ok()?
            } else {
                match self.jobs.recv_timeout(IDLE_AFTER) {
                    Ok(order) => order,
                    Err(RecvTimeoutError::Timeout) => {
                        self.move_log(IDLE_PAGES);
                        self.jobs.recv().ok()?
                    }
                    Err(RecvTimeoutError::Disconnected) => return None,
                }
            };
            // What was to be synced may have been, together with what came before.
            if let Order::Apply(job) = order {
                return Some(*job);
            }
        }
    }

    /// Writes `first` and what follows it up to the next sync; on a failure all of it fails, and so does everything
    /// after it.
    fn gather(&mut self, first: Job) -> Vec<(Job, Result<(), StoreError>)> {
        let mut batch = Batch::new(first);
        let written = match self.failed.clone() {
            Some(error) => Err(error),
            None => self.write(&mut batch),
        };
        match written {
            Ok(()) => {
                for commit in batch.applied() {
                    self.shared.commits.fetch_add(1, Ordering::Relaxed);
                    commit.used_plan.iter().for_each(|plan| self.shared.use_plan(plan.hash));
                }
                batch.done
            }
            Err(error) => {
                self.failed = Some(error.clone());
                let begun = batch.done.into_iter().map(|(job, _)| job).chain(batch.next);
                begun.map(|job| (job, Err(error.clone()))).collect()
            }
        }
    }

    fn write(&mut self, batch: &mut Batch) -> Result<(), StoreError> {
        let Written { rows, ended } = self.transact(batch).inspect_err(|error| {
            if let StoreError::Fenced { present, .. } = error {
                self.shared.fence.store(present.get(), Ordering::SeqCst);
            }
            // The first error is the one to tell; a transaction that cannot be undone is void with its connection.
            self.tables.undo().unwrap_or_default();
        })?;
        self.shared.syncs.fetch_add(u64::from(rows > 0), Ordering::Relaxed);
        self.shared.rows.fetch_add(rows, Ordering::Relaxed);
        // What is on disk is answered as kept, whatever becomes of the locks; with those in doubt nothing follows it.
        if let Err(error) = self.unlock(&batch.done, &ended) {
            self.failed = Some(error);
        }
        Ok(())
    }

    /// Lets go what is on disk now, what was refused and so never goes out, and what has `ended`.
    fn unlock(
        &mut self,
        done: &[(Job, Result<(), StoreError>)],
        ended: &[OperationId],
    ) -> Result<(), StoreError> {
        for ((_, commit), result) in done {
            if result.is_err() {
                for intent in &commit.intents {
                    self.locks.let_go(intent.step).map_err(lock_failure)?;
                }
                continue;
            }
            self.locks.evident(&commit.steps).map_err(lock_failure)?;
        }
        ended.iter().try_for_each(|id| self.locks.close(*id).map_err(lock_failure))
    }

    /// One transaction: rows are applied as they come, while whoever submits them still decides, and synced once.
    fn transact(&mut self, batch: &mut Batch) -> Result<Written, StoreError> {
        self.begin()?;
        while let Some((_, commit)) = &batch.next {
            lock(&mut self.locks, commit)?;
            let result = self.tables.apply(commit);
            match &result {
                Ok(()) => {}
                Err(error) if error.is_refusal() => {
                    self.tables.undo()?;
                    self.begin()?;
                    self.tables.redo(batch.applied())?;
                }
                Err(error) => return Err(error.clone()),
            }
            batch.step(result, &self.jobs);
        }
        self.tables.keep(batch.applied())
    }

    /// Begins a transaction. Another program may hold the write lock, such as an `sqlite3` shell: that pauses the
    /// driver for as long as it lasts, and does not end it.
    fn begin(&self) -> Result<(), StoreError> {
        loop {
            match self.tables.begin() {
                Err(StoreError::Database(error))
                    if error.sqlite_error_code() == Some(ErrorCode::DatabaseBusy)
                        && !self.shared.closing.load(Ordering::Relaxed) =>
                {
                    tracing::warn!(
                        "another program has locked the journal; no step is taken until it lets go"
                    );
                }
                result => return result,
            }
        }
    }

    /// Moves the write-ahead log into the file if it has at least `pages`.
    fn move_log(&mut self, pages: u32) {
        if self.failed.is_some() || self.shared.log_pages.load(Ordering::Relaxed) < pages {
            return;
        }
        match self.tables.move_log() {
            Ok(left) => {
                self.shared.syncs.fetch_add(2, Ordering::Relaxed);
                self.shared.log_pages.store(left, Ordering::Relaxed);
            }
            Err(error) => self.failed = Some(error),
        }
    }
}

fn lock_failure(error: io::Error) -> StoreError {
    StoreError::Lock(Arc::new(error))
}

/// Locks the operations of all effects in `commit` before any of it is written.
fn lock(locks: &mut OperationLocks, commit: &Commit) -> Result<(), StoreError> {
    for intent in &commit.intents {
        let held = locks.hold(intent.operation, intent.step, LOCK_PATIENCE);
        if !held.map_err(lock_failure)? {
            return Err(StoreError::OperationLocked(intent.operation));
        }
    }
    Ok(())
}
