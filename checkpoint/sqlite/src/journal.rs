//! The journal: takes ownership of a run, recovers its state, and passes commits to the writer
//! thread.

use std::{
    collections::VecDeque,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::Ordering,
        mpsc::{Receiver, RecvError, SyncSender, TryRecvError, channel, sync_channel},
    },
    thread,
    thread::JoinHandle,
};

use checkpoint_journal::{
    model::{owner::OwnerClaim, recovered::Recovered},
    store::{
        BackendError, BackendErrorKind, Commit, Committed, OpenError, ResourceStore, ResourceWrite,
        Store, StoreError, StoreStats, Ticket, seal::ResourceIntents,
    },
};
use reconciler_model::{
    cost::Ledger,
    durable::Durable,
    id::{Fence, PlanHash},
    resource::ResourceRecord,
};
use rusqlite::{Connection, config::DbConfig};

use super::{
    documents::OwnerDocuments,
    maintenance::{backup, swap},
    open,
    open::Sidecars,
    open_error::sql_error,
    open_read_only,
    replica::capture::Replication,
    rows::owner,
    takeover::take,
    write::{
        thread::{Request, Shared, Wake, Writer},
        transaction::Database,
    },
};
use crate::local::{
    is_disk_full, operation_lock::OperationLocks, paths::StatePaths, permissions, run_lock::RunLock,
};

/// The capacity of the writer's queue, beyond which `submit` blocks. A driver never has this many
/// outstanding.
const QUEUE_MAX: usize = 1_024;

/// Size limits of a journal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct JournalLimits {
    /// Maximum size of the file, in 4 KiB pages. Beyond it, writes fail as on a full disk.
    pub pages_max: Option<u32>,
}

/// The [`Store`] on disk. It owns its run for as long as it exists.
///
/// [`open`](Self::open) locks the run and starts a writer thread. Dropping the journal writes the
/// queued commits and then releases the lock.
#[derive(Debug)]
pub struct Journal {
    /// `None` only during drop.
    jobs: Option<SyncSender<Request>>,
    /// True if something was submitted since the last flush.
    unflushed: bool,
    answers: Receiver<Committed>,
    outstanding: VecDeque<Ticket>,
    /// The resource records at the time of opening.
    resources: Vec<ResourceRecord>,
    ledger: Ledger,
    documents: OwnerDocuments,
    intents: ResourceIntents,
    last: Ticket,
    fence: Fence,
    dir: PathBuf,
    shared: Arc<Shared>,
    writer: Option<JoinHandle<()>>,
    /// Declared last, so that it is released after the writer has exited.
    _lock: RunLock,
}

impl Journal {
    /// Takes ownership of the run in `dir` for `claim`, and returns its recovered state.
    ///
    /// The writer thread calls `wake` whenever results are ready to poll, and once when it exits.
    ///
    /// # Errors
    ///
    /// Refuses a run that another driver owns, another run's journal, a newer schema, a damaged
    /// file, links and other users' files. Fails if the directory is not writable. The journal is
    /// unchanged in each case.
    pub fn open(
        dir: &Path,
        claim: &OwnerClaim,
        wake: Box<dyn Fn() + Send>,
    ) -> Result<(Self, Recovered), OpenError> {
        Self::open_with(dir, claim, JournalLimits::default(), wake)
    }

    /// Like [`open`](Self::open), with size limits.
    ///
    /// # Errors
    ///
    /// The same as [`open`](Self::open).
    pub fn open_with(
        dir: &Path,
        claim: &OwnerClaim,
        limits: JournalLimits,
        wake: Box<dyn Fn() + Send>,
    ) -> Result<(Self, Recovered), OpenError> {
        Self::start(dir, claim, limits, None, wake)
    }

    /// Like [`open`](Self::open), for the leader's up-to-date copy of a replicated journal.
    #[doc(hidden)]
    pub fn open_replicated(
        dir: &Path,
        claim: &OwnerClaim,
        replication: Replication,
        wake: Box<dyn Fn() + Send>,
    ) -> Result<(Self, Recovered), OpenError> {
        Self::start(dir, claim, JournalLimits::default(), Some(replication), wake)
    }

    fn start(
        dir: &Path,
        claim: &OwnerClaim,
        limits: JournalLimits,
        mut replication: Option<Replication>,
        wake: Box<dyn Fn() + Send>,
    ) -> Result<(Self, Recovered), OpenError> {
        let paths = StatePaths::new(dir);
        permissions::make_dir(dir)?;
        permissions::restrict_files(&paths)?;
        let lock = lock(&paths)?;
        swap::finish(&paths)?;
        let was_used = RunLock::was_used(&paths.lock());
        let was_used = was_used.map_err(|error| OpenError::io(&paths.lock(), error))?;
        let is_leader = replication.as_ref().map(|it| Arc::clone(&it.is_leader));
        let shared = Arc::new(Shared::new(is_leader));
        let sidecars = Sidecars::note(&paths.journal());
        let open = if replication.is_some() { open::open_replica } else { open::open_writing };
        let opened = open(&paths).and_then(|mut conn| {
            backup::before_migration(&conn, &paths, claim.started);
            let taken = take(&mut conn, &paths, claim, replication.as_mut())?;
            configure(&mut conn, limits, &shared).map_err(|e| sql_error(&paths.journal(), e))?;
            Ok((conn, taken))
        });
        let (conn, taken) = opened.map_err(|error| sidecars.clean_up(error))?;
        if !was_used {
            lock.mark_used(claim.run).map_err(|error| OpenError::io(&paths.lock(), error))?;
        }
        taken.used.into_iter().for_each(|hash| shared.use_plan(hash));
        let recovered = taken.recovered;
        shared.fence.store(recovered.fence.get(), Ordering::SeqCst);
        let (jobs, queue) = sync_channel(QUEUE_MAX);
        let (answer, answers) = channel();
        let locks = OperationLocks::new(paths.clone());
        let found = (recovered.open_operations.as_slice(), taken.event_dedup);
        let writer = Writer {
            database: Database::new(conn, taken.holder, found, taken.env_values, claim.started)
                .pruning_as(recovered.shape.as_ref())
                .logging_to(replication.map(|it| it.log)),
            locks: locks.map_err(|error| OpenError::io(&paths.operation_locks(), error))?,
            jobs: queue,
            answers: answer,
            shared: Arc::clone(&shared),
            failed: None,
            wake: Wake(wake),
        };
        let thread = thread::Builder::new().name("journal".to_owned());
        let writer = thread.spawn(|| writer.run()).map_err(|error| OpenError::io(dir, error))?;
        let journal = Self {
            documents: OwnerDocuments::new(paths, jobs.clone(), Arc::clone(&shared)),
            jobs: Some(jobs),
            unflushed: false,
            answers,
            outstanding: VecDeque::new(),
            resources: taken.resources,
            ledger: taken.ledger,
            intents: ResourceIntents::default(),
            last: Ticket(0),
            fence: recovered.fence,
            dir: dir.to_owned(),
            shared,
            writer: Some(writer),
            _lock: lock,
        };
        Ok((journal, recovered))
    }

    /// The fence under which this journal writes.
    pub const fn fence(&self) -> Fence {
        self.fence
    }

    /// Returns a function that reads the latest fence seen in the journal.
    ///
    /// It differs from [`fence`](Self::fence) once a write has found that another driver took over,
    /// or once the lease of a leader has run out.
    /// The dispatcher uses it to stop effects whose intents are already durable.
    pub fn fence_reader(&self) -> Arc<dyn Fn() -> Fence + Send + Sync> {
        let shared = Arc::clone(&self.shared);
        Arc::new(move || shared.current_fence())
    }

    /// Access to the documents for any thread.
    #[doc(hidden)]
    pub fn documents(&self) -> OwnerDocuments {
        self.documents.clone()
    }

    fn send(&self, request: Request) {
        // If the writer has exited, `poll` sees the closed channel and reports that.
        self.jobs.as_ref().map(|jobs| jobs.send(request)).and_then(Result::ok).unwrap_or_default();
    }

    /// Blocks until the next result is ready. Returns `None` if no commit is outstanding.
    pub fn wait(&mut self) -> Option<Committed> {
        self.flush();
        let ticket = self.outstanding.pop_front()?;
        let gone = |RecvError| Committed { ticket, result: Err(StoreError::WriterGone) };
        let answer = self.answers.recv().unwrap_or_else(gone);
        self.intents.settle(&answer);
        Some(answer)
    }
}

impl ResourceStore for Journal {
    fn recovered_resources(&self) -> Vec<ResourceRecord> {
        self.resources.clone()
    }

    fn recovered_ledger(&self) -> Ledger {
        self.ledger.clone()
    }

    fn submit_with(&mut self, commit: Commit, writes: Vec<ResourceWrite>) -> Ticket {
        self.last = Ticket(self.last.0.saturating_add(1));
        self.outstanding.push_back(self.last);
        self.intents.submit(self.last, &writes);
        self.send(Request::Apply(Box::new((self.last, commit, writes))));
        self.unflushed = true;
        self.last
    }

    fn take_durable(&mut self) -> Vec<Durable<Arc<ResourceRecord>>> {
        self.intents.take()
    }
}

impl Store for Journal {
    fn submit(&mut self, commit: Commit) -> Ticket {
        self.submit_with(commit, Vec::new())
    }

    fn resources(&mut self) -> Option<&mut dyn ResourceStore> {
        Some(self)
    }

    fn flush(&mut self) {
        if std::mem::take(&mut self.unflushed) {
            self.send(Request::Sync);
        }
    }

    fn is_used(&self, hash: &PlanHash) -> bool {
        self.shared.is_used(hash)
    }

    fn keep_trying(&mut self) {
        self.shared.keeps_trying.store(true, Ordering::Relaxed);
    }

    fn outage(&self) -> Option<BackendError> {
        // The log may still have room on a full disk, but the files of a node do not.
        if self.shared.keeps_trying.load(Ordering::Relaxed) && is_disk_full(&self.dir) {
            return Some(BackendError::new(BackendErrorKind::Full, "the disk is full"));
        }
        self.shared.outage().map(BackendError::from)
    }

    fn is_in_doubt(&self) -> bool {
        self.shared.is_in_doubt.load(Ordering::SeqCst)
    }

    fn stats(&self) -> StoreStats {
        StoreStats {
            syncs: self.shared.syncs.load(Ordering::Relaxed),
            commits: self.shared.commits.load(Ordering::Relaxed),
            rows: self.shared.rows.load(Ordering::Relaxed),
        }
    }

    fn poll(&mut self) -> Option<Committed> {
        self.flush();
        let ticket = *self.outstanding.front()?;
        let answer = match self.answers.try_recv() {
            Ok(answer) => answer,
            Err(TryRecvError::Empty) => return None,
            Err(TryRecvError::Disconnected) => {
                Committed { ticket, result: Err(StoreError::WriterGone) }
            }
        };
        self.outstanding.pop_front();
        self.intents.settle(&answer);
        Some(answer)
    }
}

impl Drop for Journal {
    fn drop(&mut self) {
        self.shared.closing.store(true, Ordering::Relaxed);
        self.flush();
        // Closing the queue makes the writer finish its work and exit. Hold the lock until then.
        self.documents.close();
        drop(self.jobs.take());
        if let Some(writer) = self.writer.take() {
            writer.thread().unpark();
            // If the writer panicked, its open transaction was rolled back.
            writer.join().unwrap_or_default();
        }
    }
}

/// Takes the run lock, or reports who holds it.
#[doc(hidden)]
pub fn lock(paths: &StatePaths) -> Result<RunLock, OpenError> {
    let path = paths.lock();
    permissions::check_own(&path, false)?;
    let taken = RunLock::take(&path).map_err(|error| OpenError::io(&path, error))?;
    taken.ok_or_else(|| {
        // Naming the owner is best effort. A new holder may not have recorded itself yet, and the
        // previous owner must not be named instead.
        let owner =
            open_read_only::open_reading(paths).ok().and_then(|conn| owner::find(&conn).ok());
        let owner = owner.flatten().filter(|owner| RunLock::is_of(&path, owner.pid));
        OpenError::Held { dir: paths.dir().to_owned(), owner: owner.map(Box::new) }
    })
}

/// Configures the connection for the writer thread.
fn configure(
    conn: &mut Connection,
    limits: JournalLimits,
    shared: &Arc<Shared>,
) -> rusqlite::Result<()> {
    if let Some(pages) = limits.pages_max {
        conn.pragma_update(None, "max_page_count", pages)?;
    }
    // The file is now accepted, so the last connection to close may checkpoint it.
    conn.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, false)?;
    // This hook replaces the automatic checkpoint. The writer checkpoints when it is idle.
    let pages = Arc::clone(shared);
    conn.wal_hook(Some(move |_log: &mut rusqlite::hooks::Wal, n: std::ffi::c_int| {
        pages.log_pages.store(u32::try_from(n).unwrap_or(0), Ordering::Relaxed);
        Ok(())
    }))
}
