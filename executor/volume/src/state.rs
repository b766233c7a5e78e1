//! The markers of one volume, which are documents, and its locks in the provider's directory.

use std::{
    fs::{DirBuilder, File, TryLockError},
    io,
    os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _},
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use executor_util::documents::Documents;
use reconciler_model::id::LogicalNodeId;

use super::{
    backend::{Part, Volume},
    error::{VolumeError, cannot},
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
    /// A move has written it, and no driver has put it to use. Only such a volume may be replaced by a move.
    Arriving,
    /// A move has brought it here, so a journal may take it for the old copy that it has replaced.
    Received,
    /// It is an old copy. The marker holds the name of the host that has the volume now.
    Sealed,
}

impl Marker {
    const fn as_str(self) -> &'static str {
        match self {
            Self::Created => "created",
            Self::Incomplete => "incomplete",
            Self::Arriving => "arriving",
            Self::Received => "received",
            Self::Sealed => "sealed",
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
pub(super) struct State {
    dir: PathBuf,
    markers: Documents,
}

impl State {
    pub(super) fn new(provider_dir: &Path, documents: &Documents, volume: &Volume) -> Self {
        let folder = format!("volume-state/{}", volume.name);
        Self { dir: provider_dir.join(&folder), markers: documents.folder(&folder) }
    }

    /// Tells an operator how to remove a marker.
    pub(super) fn how_to_clear(&self, marker: Marker, part: Part<'_>) -> String {
        self.markers.how_to_remove(&name_for(marker.as_str(), part))
    }

    /// The file that says how to undo the restore in progress.
    pub(super) fn undo_file(&self) -> PathBuf {
        self.dir.join("undo.json")
    }

    /// The directory of the copy from which an archive is being written.
    pub(super) fn mirror_dir(&self) -> PathBuf {
        self.dir.join("copy")
    }

    /// The file that lists the writers that are paused.
    pub(super) fn pause_note(&self) -> PathBuf {
        self.dir.join("paused")
    }

    fn file(&self, name: &str, part: Part<'_>) -> PathBuf {
        self.dir.join(name_for(name, part))
    }

    pub(super) fn has(&self, marker: Marker, part: Part<'_>) -> io::Result<bool> {
        self.with(marker, part, "read", |name| Ok(self.markers.get(name)?.is_some()))
    }

    pub(super) fn set(&self, marker: Marker, part: Part<'_>) -> io::Result<()> {
        if self.has(marker, part)? {
            return Ok(());
        }
        self.with(marker, part, "write", |name| self.markers.put(name, b""))
    }

    pub(super) fn text(&self, marker: Marker, part: Part<'_>) -> io::Result<Option<String>> {
        let content = self.with(marker, part, "read", |name| self.markers.get(name))?;
        Ok(content.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()))
    }

    pub(super) fn set_text(&self, marker: Marker, part: Part<'_>, text: &str) -> io::Result<()> {
        self.with(marker, part, "write", |name| self.markers.put(name, text.as_bytes()))
    }

    pub(super) fn clear(&self, marker: Marker, part: Part<'_>) -> io::Result<()> {
        self.with(marker, part, "remove", |name| self.markers.remove(name))
    }

    /// Calls `access` with the name of a marker, and adds that to its error.
    fn with<T>(
        &self,
        marker: Marker,
        part: Part<'_>,
        verb: &str,
        access: impl FnOnce(&str) -> io::Result<T>,
    ) -> io::Result<T> {
        let name = name_for(marker.as_str(), part);
        access(&name).map_err(|error| {
            let place = self.markers.describe(&name);
            io::Error::new(error.kind(), format!("cannot {verb} {place}: {error}"))
        })
    }

    /// The slots whose parts have `marker`.
    pub(super) fn slots_with(&self, marker: Marker) -> io::Result<Vec<LogicalNodeId>> {
        let slots = self.markers.list()?.into_iter().filter_map(|document| {
            let (name, slot) = document.name.split_once('.')?;
            slot.parse().ok().filter(|_| name == marker.as_str())
        });
        Ok(slots.collect())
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
        create_private_dir(&self.dir)?;
        let opened =
            File::options().write(true).create(true).truncate(false).mode(0o600).open(path);
        opened.map_err(cannot("open", path))
    }
}

fn name_for(name: &str, part: Part<'_>) -> String {
    part.slot.map_or_else(|| name.to_owned(), |slot| format!("{name}.{slot}"))
}

/// Creates a directory and its parents with mode 0700.
pub fn create_private_dir(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path).map_err(cannot("create", path))
}
