//! The writer thread. It batches commits into one transaction with one sync, then sends their
//! results.
//!
//! No commit is reported as written before its sync, and no later one is written after a failure.
//! A failed batch is either repeated until it succeeds, or ends all writing.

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

use checkpoint_journal::{
    model::document::DocumentWrite,
    store::{Commit, Committed, ResourceWrite, StoreError, Ticket, seal::seal},
};
use reconciler_model::id::{Fence, OperationId, PlanHash};
use rusqlite::ErrorCode;

use super::transaction::{Database, Written};
use crate::local::operation_lock::OperationLocks;

/// Maximum commits per transaction, so that the first one does not wait indefinitely.
const BATCH_MAX: usize = 256;
/// The log size, in pages, from which an idle writer checkpoints.
const IDLE_PAGES: u32 = 256;
/// The log size, in pages, from which even a busy writer checkpoints.
///
/// These 2 MiB bound the log, the restart time and the delay that a checkpoint causes. Reusing the
/// log is also faster than growing it.
const BUSY_PAGES: u32 = 512;
/// How long the queue must be empty to count as idle.
const IDLE_AFTER: Duration = Duration::from_millis(250);
/// How long to wait for an operation's lock. A handoff holds it for one transaction.
const LOCK_TIMEOUT: Duration = Duration::from_secs(5);
/// The delay before a failed batch is written again.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// A submitted commit.
pub(crate) type Job = (Ticket, Commit, Vec<ResourceWrite>);

/// A message to the writer.
pub(crate) enum Request {
    /// Writes a commit's rows now, so that little work remains at the sync.
    Apply(Box<Job>),
    /// Makes the earlier commits durable, and sends their results.
    Sync,
    /// The same, and then commits documents.
    Documents(DocumentJob),
}

/// Changes to documents, whose sender waits for the result.
pub(crate) struct DocumentJob {
    pub(crate) writes: Arc<Vec<DocumentWrite>>,
    pub(crate) result: Sender<Result<(), StoreError>>,
}

/// The commits of one transaction.
struct Batch {
    done: Vec<(Job, Result<(), StoreError>)>,
    /// The next commit to apply. `None` once the batch is complete.
    next: Option<Job>,
    sync_requested: bool,
    /// The request that ended the batch.
    documents: Option<DocumentJob>,
}

impl Batch {
    fn new(first: Job) -> Self {
        Self { done: Vec::new(), next: Some(first), sync_requested: false, documents: None }
    }

    /// The commits that were not rejected.
    fn applied(&self) -> impl Iterator<Item = &Commit> {
        self.accepted().map(|(_, commit, _)| commit)
    }

    fn accepted(&self) -> impl Iterator<Item = &Job> {
        self.done.iter().filter(|(_, result)| result.is_ok()).map(|(job, _)| job)
    }

    /// Records the current commit's result and fetches the next commit. Blocks until a sync is
    /// requested; after that it takes only commits that are already queued.
    fn step(&mut self, result: Result<(), StoreError>, requests: &Receiver<Request>) {
        self.done.extend(self.next.take().map(|job| (job, result)));
        while self.next.is_none() && self.done.len() < BATCH_MAX {
            let request =
                if self.sync_requested { requests.try_recv().ok() } else { requests.recv().ok() };
            match request {
                Some(Request::Apply(job)) => self.next = Some(*job),
                Some(Request::Sync) => self.sync_requested = true,
                Some(Request::Documents(job)) => {
                    self.documents = Some(job);
                    return;
                }
                None => return,
            }
        }
    }
}

/// State shared between the writer and the journal handle.
#[derive(Debug, Default)]
pub(crate) struct Shared {
    /// Set for a replicated journal.
    leadership: Option<IsLeader>,
    /// The latest fence seen in the journal.
    pub(crate) fence: AtomicU64,
    /// Syncs of the log and of the file.
    pub(crate) syncs: AtomicU64,
    /// Successful commits.
    pub(crate) commits: AtomicU64,
    /// Rows that those commits changed.
    pub(crate) rows: AtomicU64,
    /// Pages in the write-ahead log.
    pub(crate) log_pages: AtomicU32,
    /// True once the journal is being dropped.
    pub(crate) closing: AtomicBool,
    /// True if a failed batch is repeated.
    pub(crate) keeps_trying: AtomicBool,
    /// True once a batch has failed that the log of a replicated journal may have stored.
    pub(crate) is_in_doubt: AtomicBool,
    /// The last error of the batch that is being repeated.
    outage: Mutex<Option<StoreError>>,
    used: Mutex<BTreeSet<PlanHash>>,
}

/// True until this process may have lost the leadership.
struct IsLeader(Arc<dyn Fn() -> bool + Send + Sync>);

impl std::fmt::Debug for IsLeader {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        (self.0)().fmt(f)
    }
}

// The function reads only atomics, so a panic cannot leave it inconsistent.
impl std::panic::RefUnwindSafe for IsLeader {}
impl std::panic::UnwindSafe for IsLeader {}

impl Shared {
    pub(crate) fn new(is_leader: Option<Arc<dyn Fn() -> bool + Send + Sync>>) -> Self {
        Self { leadership: is_leader.map(IsLeader), ..Self::default() }
    }

    /// The latest fence seen in the journal, or a higher one if a successor may have taken over.
    pub(crate) fn current_fence(&self) -> Fence {
        let seen = Fence::new(self.fence.load(Ordering::SeqCst));
        if self.leadership.as_ref().is_none_or(|is_leader| is_leader.0()) {
            seen
        } else {
            seen.next()
        }
    }

    /// The error of the batch that is being repeated, if there is one.
    pub(crate) fn outage(&self) -> Option<StoreError> {
        self.outage.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn set_outage(&self, error: Option<StoreError>) {
        *self.outage.lock().unwrap_or_else(PoisonError::into_inner) = error;
    }

    /// Notes that a plan was confirmed.
    pub(crate) fn use_plan(&self, hash: PlanHash) {
        self.used.lock().unwrap_or_else(PoisonError::into_inner).insert(hash);
    }

    /// True if the plan was confirmed.
    pub(crate) fn is_used(&self, hash: &PlanHash) -> bool {
        self.used.lock().unwrap_or_else(PoisonError::into_inner).contains(hash)
    }
}

/// Calls the wake function when the thread exits, so that the driver does not wait for a dead
/// writer.
pub(crate) struct Wake(pub(crate) Box<dyn Fn() + Send>);

impl Drop for Wake {
    fn drop(&mut self) {
        (self.0)();
    }
}

/// The state of the writer thread. `answers` is declared before `wake`, so that the channel is
/// closed before the final wake-up.
pub(crate) struct Writer {
    pub(crate) database: Database,
    pub(crate) locks: OperationLocks,
    pub(crate) jobs: Receiver<Request>,
    pub(crate) answers: Sender<Committed>,
    pub(crate) shared: Arc<Shared>,
    pub(crate) failed: Option<StoreError>,
    pub(crate) wake: Wake,
}

impl Writer {
    /// Runs until the handle is dropped and the queue is empty.
    pub(crate) fn run(mut self) {
        while let Some(first) = self.next_job() {
            let mut batch = Batch::new(first);
            self.write_batch(&mut batch);
            let Batch { done: mut batch, documents, .. } = batch;
            for ((ticket, commit, _), result) in &mut batch {
                let result = result.clone().map(|()| seal(std::mem::take(&mut commit.intents)));
                if self.answers.send(Committed { ticket: *ticket, result }).is_err() {
                    return;
                }
            }
            (self.wake.0)();
            // Free the batch after waking the driver, so that no effect waits for it.
            drop(batch);
            if let Some(job) = documents {
                self.write_documents(&job);
            }
            self.checkpoint_log(BUSY_PAGES);
        }
        if self.failed.is_none() {
            // Errors are harmless here: the leases expire anyway, and the next writer prunes.
            self.database.close(self.shared.rows.load(Ordering::Relaxed) > 0).unwrap_or_default();
        }
    }

    /// Waits for a commit, and checkpoints the log while idle.
    fn next_job(&mut self) -> Option<Job> {
        loop {
            let request = if self.shared.log_pages.load(Ordering::Relaxed) < IDLE_PAGES {
                self.jobs.recv().ok()?
            } else {
                match self.jobs.recv_timeout(IDLE_AFTER) {
                    Ok(request) => request,
                    Err(RecvTimeoutError::Timeout) => {
                        self.checkpoint_log(IDLE_PAGES);
                        self.jobs.recv().ok()?
                    }
                    Err(RecvTimeoutError::Disconnected) => return None,
                }
            };
            match request {
                Request::Apply(job) => return Some(*job),
                Request::Documents(job) => self.write_documents(&job),
                // Its commits were part of an earlier batch.
                Request::Sync => {}
            }
        }
    }

    /// Commits documents in a transaction of their own, which is not repeated. A failure ends all
    /// writing only if this driver is fenced, or if the log may have the transaction.
    fn write_documents(&mut self, job: &DocumentJob) {
        let result = self.failed.clone().map_or_else(|| self.commit_documents(&job.writes), Err);
        // The sender may have stopped waiting.
        job.result.send(result).unwrap_or_default();
    }

    fn commit_documents(&mut self, writes: &[DocumentWrite]) -> Result<(), StoreError> {
        let closing = &self.shared.closing;
        let written = self.begin().and_then(|()| self.database.commit_documents(writes, closing));
        written.inspect_err(|error| {
            self.abandon_transaction(error);
            if matches!(error, StoreError::Fenced { .. }) || self.database.is_behind_log() {
                self.failed = Some(error.clone());
            }
        })
    }

    fn abandon_transaction(&mut self, error: &StoreError) {
        if let StoreError::Fenced { present, .. } = error {
            self.shared.fence.store(present.get(), Ordering::SeqCst);
        }
        // Report the first error. If the rollback fails too, closing the connection discards the
        // transaction.
        self.database.roll_back().unwrap_or_default();
    }

    /// Writes a new batch. A failure fails the whole batch and every later commit.
    fn write_batch(&mut self, batch: &mut Batch) {
        let written = match self.failed.clone() {
            Some(error) => Err(error),
            None => self.write_with_retries(batch),
        };
        match written {
            Ok(()) => {
                for commit in batch.applied() {
                    self.shared.commits.fetch_add(1, Ordering::Relaxed);
                    commit.used_plan.iter().for_each(|plan| self.shared.use_plan(plan.hash));
                }
            }
            Err(error) => {
                self.failed = Some(error.clone());
                self.shared.is_in_doubt.store(self.database.is_behind_log(), Ordering::SeqCst);
                let begun = batch.done.drain(..).map(|(job, _)| job).chain(batch.next.take());
                batch.done = begun.map(|job| (job, Err(error.clone()))).collect();
            }
        }
    }

    /// Writes the batch, and repeats that for as long as its error may pass.
    fn write_with_retries(&mut self, batch: &mut Batch) -> Result<(), StoreError> {
        let mut written = self.write(batch, false);
        while let Some(error) = written.as_ref().err().filter(|error| self.may_retry(error)) {
            self.shared.set_outage(Some(error.clone()));
            if let Some(job) = batch.documents.take() {
                job.result.send(Err(error.clone())).unwrap_or_default();
            }
            (self.wake.0)();
            std::thread::park_timeout(RETRY_PAUSE);
            // A log that was checkpointed is written from its start, and needs no new space.
            self.checkpoint_log(1);
            written = self.write(batch, true);
        }
        self.shared.set_outage(None);
        written
    }

    fn may_retry(&self, error: &StoreError) -> bool {
        self.keeps_trying()
            && !self.shared.closing.load(Ordering::Relaxed)
            && !error.is_refusal()
            && !matches!(error, StoreError::Fenced { .. })
            && !self.database.is_behind_log()
    }

    fn keeps_trying(&self) -> bool {
        self.shared.keeps_trying.load(Ordering::Relaxed)
    }

    /// Handles an error that has lost no commit.
    fn note_failure(&mut self, error: StoreError) {
        if self.keeps_trying() {
            tracing::debug!(%error, "cannot clean up after a commit");
        } else {
            self.failed = Some(error);
        }
    }

    fn write(&mut self, batch: &mut Batch, is_retry: bool) -> Result<(), StoreError> {
        let written = self.transact(batch, is_retry);
        let Written { rows, ended } =
            written.inspect_err(|error| self.abandon_transaction(error))?;
        self.shared.syncs.fetch_add(u64::from(rows > 0), Ordering::Relaxed);
        self.shared.rows.fetch_add(rows, Ordering::Relaxed);
        // The batch is on disk, so it succeeds even if unlocking fails.
        if let Err(error) = self.unlock(&batch.done, &ended) {
            self.note_failure(error);
        }
        Ok(())
    }

    /// Releases the operation locks of stored results, rejected intents and `ended` operations.
    fn unlock(
        &mut self,
        done: &[(Job, Result<(), StoreError>)],
        ended: &[OperationId],
    ) -> Result<(), StoreError> {
        for ((_, commit, _), result) in done {
            if result.is_err() {
                for intent in &commit.intents {
                    self.locks.release(intent.step).map_err(lock_failure)?;
                }
                continue;
            }
            self.locks.release_steps(&commit.steps).map_err(lock_failure)?;
        }
        ended.iter().try_for_each(|id| self.locks.close(*id).map_err(lock_failure))
    }

    /// Runs one transaction. Commits are applied as they arrive, while the driver is still working,
    /// and synced once.
    fn transact(&mut self, batch: &mut Batch, is_retry: bool) -> Result<Written, StoreError> {
        self.begin()?;
        if is_retry {
            self.database.redo(batch.accepted())?;
        }
        while let Some((_, commit, writes)) = &batch.next {
            lock(&mut self.locks, commit)?;
            let result = self.database.apply(commit, writes);
            match &result {
                Ok(()) => {}
                Err(error) if error.is_refusal() => {
                    self.database.roll_back()?;
                    self.begin()?;
                    self.database.redo(batch.accepted())?;
                }
                Err(error) => return Err(error.clone()),
            }
            batch.step(result, &self.jobs);
        }
        self.database.write_resources(batch.accepted().flat_map(|(_, _, writes)| writes))?;
        self.database.commit(batch.applied(), &self.shared.closing)
    }

    /// Begins a transaction. If another program holds the write lock, such as an `sqlite3` shell,
    /// the driver pauses until it is released.
    fn begin(&self) -> Result<(), StoreError> {
        loop {
            match self.database.begin() {
                Err(StoreError::Database(error))
                    if error.sqlite_error_code() == Some(ErrorCode::DatabaseBusy)
                        && !self.shared.closing.load(Ordering::Relaxed) =>
                {
                    tracing::warn!(
                        "another program has locked the journal; the driver is paused until the \
                         lock is released"
                    );
                }
                result => return result,
            }
        }
    }

    /// Checkpoints the write-ahead log if it has at least `pages` pages.
    fn checkpoint_log(&mut self, pages: u32) {
        if self.failed.is_some() || self.shared.log_pages.load(Ordering::Relaxed) < pages {
            return;
        }
        match self.database.checkpoint_log() {
            Ok(left) => {
                self.shared.syncs.fetch_add(2, Ordering::Relaxed);
                self.shared.log_pages.store(left, Ordering::Relaxed);
            }
            Err(error) => self.note_failure(error),
        }
    }
}

fn lock_failure(error: io::Error) -> StoreError {
    StoreError::Lock(Arc::new(error))
}

/// Locks the operations of all effects in `commit` before any of it is written.
fn lock(locks: &mut OperationLocks, commit: &Commit) -> Result<(), StoreError> {
    for intent in &commit.intents {
        let held = locks.hold(intent.operation, intent.step, LOCK_TIMEOUT);
        if !held.map_err(lock_failure)? {
            return Err(StoreError::OperationLocked(intent.operation));
        }
    }
    Ok(())
}
