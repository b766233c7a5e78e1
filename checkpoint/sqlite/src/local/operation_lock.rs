//! File locks on operations, held from before an effect is dispatched until its result is on disk.
//!
//! A handoff takes the same lock, so it waits for effects in flight. The kernel releases the lock
//! when its process exits. The lock files are in `operations/`, one per operation.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    fs::{File, OpenOptions},
    io,
    os::unix::fs::{MetadataExt as _, OpenOptionsExt as _},
    path::{Path, PathBuf},
    thread,
    time::{Duration, Instant},
};

use checkpoint_journal::model::step::StepWrite;
use reconciler_model::id::{OperationId, StepId};
use rustix::{
    fs::{FlockOperation, OFlags, flock},
    io::Errno,
};

use super::{make_dir, paths::StatePaths};

/// The delay between attempts to lock. A handoff holds the lock for one transaction.
const PAUSE: Duration = Duration::from_millis(5);
/// Lock files kept open for idle operations, so that locking again is cheap.
const IDLE_MAX: usize = 32;

fn deadline(timeout: Duration) -> Instant {
    let now = Instant::now();
    now.checked_add(timeout).unwrap_or(now)
}

/// The lock of one operation, released on drop.
#[derive(Debug)]
pub(crate) struct OperationLock {
    path: PathBuf,
    file: File,
}

impl OperationLock {
    /// Locks `operation`. Returns `None` if the lock is still taken after `timeout`.
    pub(crate) fn take(
        paths: &StatePaths,
        operation: OperationId,
        timeout: Duration,
    ) -> io::Result<Option<Self>> {
        let until = deadline(timeout);
        let path = paths.operation_lock(operation);
        loop {
            let file = open(&path).map_err(|error| with_path(&path, &error))?;
            if !try_lock(&file, until)? {
                return Ok(None);
            }
            let lock = Self { path: path.clone(), file };
            if lock.is_linked()? {
                return Ok(Some(lock));
            }
        }
    }

    /// True if the path still refers to this file. The previous holder may have unlinked it, and
    /// locking an unlinked file excludes no one.
    fn is_linked(&self) -> io::Result<bool> {
        let (named, ours) = (fs::symlink_metadata(&self.path), self.file.metadata()?);
        Ok(named.is_ok_and(|named| (named.dev(), named.ino()) == (ours.dev(), ours.ino())))
    }

    /// Deletes the lock file while still holding it, then releases it.
    fn remove(self) -> io::Result<()> {
        match fs::remove_file(&self.path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            Ok(()) | Err(_) => Ok(()),
        }
    }
}

fn open(path: &Path) -> io::Result<File> {
    let flags = OFlags::NOFOLLOW.bits().cast_signed();
    let mut options = OpenOptions::new();
    options.read(true).write(true).create(true).truncate(false).mode(0o600).custom_flags(flags);
    match options.open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let dir = path.parent().unwrap_or(path);
            make_dir(dir).map_err(io::Error::other)?;
            options.open(path)
        }
        opened => opened,
    }
}

/// Adds the path to an error.
fn with_path(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

fn try_lock(file: &File, until: Instant) -> io::Result<bool> {
    loop {
        match flock(file, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => return Ok(true),
            Err(Errno::WOULDBLOCK | Errno::INTR) if Instant::now() < until => thread::sleep(PAUSE),
            Err(Errno::WOULDBLOCK) => return Ok(false),
            Err(error) => return Err(error.into()),
        }
    }
}

/// The open lock file of an operation.
#[derive(Debug)]
struct Held {
    lock: OperationLock,
    /// Steps whose result is not on disk yet. The lock is held only while there are some.
    steps: BTreeSet<StepId>,
    /// True once the operation is closed. The file is deleted after its last step.
    is_closed: bool,
}

/// The operation locks of one journal.
#[derive(Debug)]
pub(crate) struct OperationLocks {
    paths: StatePaths,
    held: BTreeMap<OperationId, Held>,
    of: BTreeMap<StepId, OperationId>,
}

impl OperationLocks {
    /// Creates an empty set, and deletes the lock files that a crashed owner left.
    pub(crate) fn new(paths: StatePaths) -> io::Result<Self> {
        let locks = Self { paths, held: BTreeMap::new(), of: BTreeMap::new() };
        locks.remove_stale()?;
        Ok(locks)
    }

    fn remove_stale(&self) -> io::Result<()> {
        let names = match fs::read_dir(self.paths.operation_locks()) {
            Ok(names) => names,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            Err(error) => return Err(error),
        };
        for name in names {
            let name = name?.file_name();
            let number = name.to_str().and_then(|name| name.strip_suffix(".lock")?.parse().ok());
            let Some(number) = number else { continue };
            let taken = OperationLock::take(&self.paths, OperationId::new(number), Duration::ZERO)?;
            taken.map_or(Ok(()), OperationLock::remove)?;
        }
        Ok(())
    }

    /// Locks `operation` on behalf of `step`. Returns false if the lock is still taken after
    /// `timeout`.
    pub(crate) fn hold(
        &mut self,
        operation: OperationId,
        step: StepId,
        timeout: Duration,
    ) -> io::Result<bool> {
        let mut known = self.held.remove(&operation);
        if let Some(held) = known.take_if(|held| held.steps.is_empty()) {
            let again = try_lock(&held.lock.file, deadline(timeout))?;
            known = (again && held.lock.is_linked()?).then_some(held);
        }
        let mut held = match known {
            Some(held) => held,
            None => match OperationLock::take(&self.paths, operation, timeout)? {
                Some(lock) => Held { lock, steps: BTreeSet::new(), is_closed: false },
                None => return Ok(false),
            },
        };
        held.steps.insert(step);
        self.held.insert(operation, held);
        self.of.insert(step, operation);
        Ok(true)
    }

    /// Releases the lock on behalf of `step`, whose result is on disk or which was never
    /// dispatched.
    pub(crate) fn release(&mut self, step: StepId) -> io::Result<()> {
        let Some(operation) = self.of.remove(&step) else { return Ok(()) };
        let is_crowded = self.held.len() > IDLE_MAX;
        let Some(held) = self.held.get_mut(&operation) else { return Ok(()) };
        held.steps.remove(&step);
        if !held.steps.is_empty() {
            return Ok(());
        }
        if is_crowded || held.is_closed {
            return self.held.remove(&operation).map_or(Ok(()), |held| held.lock.remove());
        }
        flock(&held.lock.file, FlockOperation::Unlock).map_err(io::Error::from)
    }

    /// Releases the lock for each of `steps`, whose results are on disk.
    pub(crate) fn release_steps(&mut self, steps: &[StepWrite]) -> io::Result<()> {
        steps.iter().try_for_each(|step| self.release(step.step))
    }

    /// Deletes the lock of a closed operation, now or after its last step.
    pub(crate) fn close(&mut self, operation: OperationId) -> io::Result<()> {
        let Some(held) = self.held.get_mut(&operation) else { return Ok(()) };
        held.is_closed = true;
        if !held.steps.is_empty() {
            return Ok(());
        }
        let Some(held) = self.held.remove(&operation) else { return Ok(()) };
        // The file may be deleted only while locked. Any other holder will find the operation
        // closed.
        let now = Instant::now();
        if try_lock(&held.lock.file, now)? { held.lock.remove() } else { Ok(()) }
    }
}
