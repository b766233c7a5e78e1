//! The locks and markers of one volume, which are files in the provider's directory.

use std::{
    fs::{self, DirBuilder, File, TryLockError},
    io,
    os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _},
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use reconciler_core::id::LogicalNodeId;

use super::{
    backend::{Part, Volume},
    error::{VolumeError, cannot, if_found},
};

/// How long a command waits for nodes that are being started.
const COMMAND_WAIT: Duration = Duration::from_secs(10);
/// How long a node that is being started waits for a command.
const NODE_WAIT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A fact about a part that must survive a crash.
#[derive(Clone, Copy, Debug)]
pub(super) enum Marker {
    /// It has existed, so if it is absent now, it is lost and must not be created empty.
    Created,
    /// A restore or a deletion has begun to change it.
    Incomplete,
}

impl Marker {
    const fn as_str(self) -> &'static str {
        match self {
            Self::Created => "created",
            Self::Incomplete => "incomplete",
        }
    }
}

/// A lock that a node shares while it is being started, and that a command takes to keep nodes from
/// starting.
#[derive(Clone, Copy, Debug)]
pub(super) enum Gate {
    Readers,
    Writers,
}

/// A held lock. The system releases it if the process dies.
#[derive(Debug)]
pub struct Lock(File);

impl Drop for Lock {
    fn drop(&mut self) {
        // A child that is being spawned may have a copy of the descriptor.
        drop(self.0.unlock());
    }
}

/// The locks and markers of one volume.
pub(super) struct State(PathBuf);

impl State {
    pub(super) fn new(provider_dir: &Path, volume: &Volume) -> Self {
        Self(provider_dir.join("volume-state").join(volume.name.as_str()))
    }

    pub(super) fn path(&self, marker: Marker, part: Part<'_>) -> PathBuf {
        self.file(marker.as_str(), part)
    }

    /// The file that says how to undo the restore in progress.
    pub(super) fn undo_file(&self) -> PathBuf {
        self.0.join("undo.json")
    }

    fn file(&self, name: &str, part: Part<'_>) -> PathBuf {
        self.0.join(part.slot.map_or_else(|| name.to_owned(), |slot| format!("{name}.{slot}")))
    }

    pub(super) fn has(&self, marker: Marker, part: Part<'_>) -> io::Result<bool> {
        let path = self.path(marker, part);
        path.try_exists().map_err(cannot("read", &path))
    }

    pub(super) fn set(&self, marker: Marker, part: Part<'_>) -> io::Result<()> {
        if self.has(marker, part)? {
            return Ok(());
        }
        self.open(&self.path(marker, part))?.sync_all()?;
        self.sync()?;
        crate::mirror::written(&self.path(marker, part), &[])
    }

    pub(super) fn clear(&self, marker: Marker, part: Part<'_>) -> io::Result<()> {
        let path = self.path(marker, part);
        let removed = if_found(crate::mirror::remove(&path)).map_err(cannot("remove", &path))?;
        removed.map_or(Ok(()), |()| self.sync())
    }

    /// The slots whose parts have `marker`.
    pub(super) fn slots_with(&self, marker: Marker) -> io::Result<Vec<LogicalNodeId>> {
        let mut slots = Vec::new();
        for entry in if_found(fs::read_dir(&self.0))?.into_iter().flatten() {
            let name = entry?.file_name();
            let found = name.to_str().and_then(|name| name.split_once('.'));
            let found = found.filter(|(name, _)| *name == marker.as_str());
            slots.extend(found.and_then(|(_, slot)| slot.parse::<LogicalNodeId>().ok()));
        }
        Ok(slots)
    }

    /// Excludes other snapshots, backups, restores and deletions.
    pub(super) fn command(&self, volume: &Volume) -> Result<Lock, VolumeError> {
        let part = volume.whole();
        self.lock(&self.file("command-lock", part), File::try_lock, NODE_WAIT)?.ok_or_else(|| {
            VolumeError::Busy(format!("another command is copying, restoring or deleting {part}"))
        })
    }

    /// Lets a node through `gate`.
    pub(super) fn pass(&self, gate: Gate, part: Part<'_>) -> Result<Lock, VolumeError> {
        self.lock(&self.gate(gate, part), File::try_lock_shared, NODE_WAIT)?
            .ok_or_else(|| VolumeError::Busy(format!("{part} is being copied or restored")))
    }

    /// Keeps nodes from starting, once those that are being started have.
    pub(super) fn close(&self, gate: Gate, part: Part<'_>) -> Result<Lock, VolumeError> {
        self.lock(&self.gate(gate, part), File::try_lock, COMMAND_WAIT)?
            .ok_or_else(|| VolumeError::InUse(format!("a node is being started on {part}")))
    }

    fn gate(&self, gate: Gate, part: Part<'_>) -> PathBuf {
        let name = match gate {
            Gate::Readers => "read-lock",
            Gate::Writers => "write-lock",
        };
        self.file(name, part)
    }

    #[expect(
        clippy::disallowed_methods,
        reason = "a file lock has no timeout, and this thread may block"
    )]
    fn lock(
        &self,
        path: &Path,
        take: fn(&File) -> Result<(), TryLockError>,
        wait: Duration,
    ) -> io::Result<Option<Lock>> {
        let (file, deadline) = (self.open(path)?, Instant::now() + wait);
        loop {
            match take(&file) {
                Ok(()) => return Ok(Some(Lock(file))),
                Err(TryLockError::Error(error)) => return Err(cannot("lock", path)(error)),
                Err(TryLockError::WouldBlock) if Instant::now() >= deadline => return Ok(None),
                Err(TryLockError::WouldBlock) => std::thread::sleep(POLL_INTERVAL),
            }
        }
    }

    fn open(&self, path: &Path) -> io::Result<File> {
        create_private_dir(&self.0)?;
        let opened =
            File::options().write(true).create(true).truncate(false).mode(0o600).open(path);
        opened.map_err(cannot("open", path))
    }

    fn sync(&self) -> io::Result<()> {
        File::open(&self.0).and_then(|dir| dir.sync_all()).map_err(cannot("sync", &self.0))
    }
}

/// Creates a directory and its parents with mode 0700.
pub fn create_private_dir(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path).map_err(cannot("create", path))
}
