//! Volumes on another machine, where a store of its own does the work and holds the locks.
//! Snapshots are kept on this machine, except those that a restore or a deletion makes there.

use std::{
    fmt,
    fs::File,
    io,
    path::{Path, PathBuf},
    sync::atomic::AtomicBool,
};

use reconciler_model::{
    effect::EffectFailure,
    id::{Fence, LogicalNodeId, Uuid},
};
use serde::{Deserialize, Serialize};

use super::{
    archive::{
        item::{Sink, Source},
        read::Contents,
    },
    backend::{Found, Part, Volume, VolumeBackend, VolumeUser},
    error::VolumeError,
    losses::{Losses, NotKept},
    received::{ArchiveInfo, NewArchive},
    restore::{PREVIOUS, RestoreRequest, Restored},
    series::{DatedArchive, Series},
    snapshots::{SavedCopy, Snapshots},
    state::create_private_dir,
    store::{Signals, VolumeReport},
};

/// A volume, and the slot whose copy is meant.
type Subject<'a> = (&'a Volume, Option<&'a LogicalNodeId>);

/// A file on a host of a run. A relative path starts in the home directory.
#[derive(Clone, Copy, Debug)]
pub struct HostPath<'a> {
    pub run: Uuid,
    pub host: &'a str,
    pub path: &'a Path,
}

/// An archive or a snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ArchivePlace {
    /// `None` for this machine.
    pub host: Option<String>,
    pub path: PathBuf,
}

impl ArchivePlace {
    pub fn on_host(&self, run: Uuid) -> Option<HostPath<'_>> {
        Some(HostPath { run, host: self.host.as_ref()?, path: &self.path })
    }
}

/// The result of [`RemoteVolumes::restore`].
#[derive(Debug, Serialize, Deserialize)]
pub struct RemoteRestore {
    slots: Vec<LogicalNodeId>,
    not_kept: Vec<NotKept>,
    /// What the snapshot of the earlier content lacks.
    not_saved: Vec<NotKept>,
}

impl From<Restored> for RemoteRestore {
    fn from(Restored { slots, not_kept, previous, .. }: Restored) -> Self {
        Self { slots, not_kept, not_saved: previous.map(|it| it.not_kept).unwrap_or_default() }
    }
}

/// The commands of a [`VolumeStore`](super::VolumeStore) on another machine. All calls block.
pub trait RemoteVolumes: Send + Sync + fmt::Debug {
    fn report(&self, volume: &Volume) -> Result<VolumeReport, VolumeError>;

    fn users(&self, subject: Subject<'_>) -> Result<Vec<VolumeUser>, VolumeError>;

    fn save(
        &self,
        subject: Subject<'_>,
        target: &File,
        signals: &Signals,
    ) -> Result<Vec<NotKept>, VolumeError>;

    /// True if the volume's host is this machine.
    fn is_here(&self, volume: &Volume) -> bool;

    /// Writes an archive to a host, which verifies it. It passes through this machine, but not its disk.
    fn save_on_host(
        &self,
        volume: &Volume,
        target: HostPath<'_>,
        signals: &Signals,
    ) -> Result<(), VolumeError>;

    /// Copies a volume without writers to the host `to`, for the driver with `fence`. The data passes
    /// through this machine, but not its disk.
    fn copy_to_host(
        &self,
        volume: &Volume,
        to: &str,
        fence: Fence,
        signals: &Signals,
    ) -> Result<Vec<NotKept>, VolumeError>;

    /// Marks `copy` as an old copy of the volume on the host `current`, for the driver with `fence`.
    fn seal(&self, copy: &Volume, current: &str, fence: Fence) -> Result<(), VolumeError>;

    fn find_archive(&self, at: HostPath<'_>) -> Result<Option<ArchiveInfo>, VolumeError>;

    fn newest_archive(
        &self,
        dir: HostPath<'_>,
        series: Series,
    ) -> Result<Option<DatedArchive>, VolumeError>;

    fn fetch_archive(&self, at: HostPath<'_>, to: &File) -> Result<(), VolumeError>;

    fn delete_archive(&self, at: HostPath<'_>) -> Result<(), VolumeError>;

    /// False for a host with a binary up to version 0.1.4. It has none of the next five calls.
    fn streams_restores(&self, run: Uuid, host: Option<&str>) -> Result<bool, VolumeError>;

    fn verify_archive(
        &self,
        at: HostPath<'_>,
        slot: Option<&LogicalNodeId>,
    ) -> Result<Contents, VolumeError>;

    fn check_room(&self, subject: Subject<'_>, contents: &Contents) -> Result<(), VolumeError>;

    /// The archive passes through this machine, but not its disk. After a cancellation, this waits
    /// until the host has undone its work.
    fn restore_from(
        &self,
        subject: Subject<'_>,
        source: &ArchivePlace,
        request: &RestoreRequest,
        signals: &Signals,
    ) -> Result<Restored, VolumeError>;

    fn snapshots(&self, volume: &Volume) -> Result<Vec<SavedCopy>, VolumeError>;

    fn delete_snapshot(&self, volume: &Volume, at: &ArchivePlace) -> Result<(), VolumeError>;

    /// Restores as versions up to 0.1.4 do: through a file on the host. Writes the content that is
    /// replaced to `previous`, if there is any. Once `cancelled` is set, it makes the host undo its
    /// work, and waits for that.
    fn restore(
        &self,
        subject: Subject<'_>,
        source: File,
        previous: File,
        cancelled: &AtomicBool,
    ) -> Result<RemoteRestore, VolumeError>;
}

pub(super) fn restore(
    remote: &dyn RemoteVolumes,
    subject: Subject<'_>,
    from: SavedCopy,
    (snapshots, cancelled): (&Snapshots, &AtomicBool),
) -> Result<Restored, VolumeError> {
    let target = snapshots.next(&subject.0.name, PREVIOUS)?;
    target.parent().map_or(Ok(()), create_private_dir)?;
    let new = NewArchive::create(&target)?;
    let RemoteRestore { slots, not_kept, not_saved } =
        remote.restore(subject, File::open(&from.path)?, new.file().try_clone()?, cancelled)?;
    let had_content = new.file().metadata()?.len() > 0;
    // The volume has been restored, so it is too late for an interruption.
    let previous = had_content.then(|| new.publish(&AtomicBool::new(false)));
    let previous = previous.transpose().map_err(|why| {
        io::Error::other(format!(
            "the volume was restored, but its earlier content is only on its host: {why}"
        ))
    })?;
    let previous = previous.map(|saved| SavedCopy { not_kept: not_saved, ..saved });
    Ok(Restored { from, previous, slots, not_kept })
}

/// The backend of a store for another machine. No command reaches it.
#[derive(Debug)]
pub(super) struct Elsewhere;

impl VolumeBackend for Elsewhere {
    fn admit(&self, _: Fence) -> Result<(), EffectFailure> {
        Ok(())
    }

    fn location(&self, part: Part<'_>) -> String {
        part.to_string()
    }

    fn find(&self, _: Part<'_>) -> io::Result<Found> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn slots(&self, _: &Volume) -> io::Result<Vec<LogicalNodeId>> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn create(&self, _: Part<'_>) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn delete(&self, _: Part<'_>) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn size(&self, _: Part<'_>) -> Option<u64> {
        None
    }

    fn users(&self, _: Part<'_>) -> io::Result<Vec<VolumeUser>> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn export(&self, _: Part<'_>, _: Sink<'_>, _: &mut Losses) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn overwrite(&self, _: Part<'_>, _: Source<'_>) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
}

impl VolumeError {
    /// The variant and the message, to send them to another machine.
    #[doc(hidden)]
    pub fn to_parts(&self) -> (String, String) {
        let kind = match self {
            Self::Invalid(_) => "invalid",
            Self::InUse(_) => "in-use",
            Self::Busy(_) => "busy",
            Self::Missing(_) => "missing",
            Self::Incomplete(_) => "incomplete",
            Self::NoSpace(_) => "no-space",
            Self::Changed(_) => "changed",
            Self::Io(_) => "io",
        };
        (kind.to_owned(), self.to_string())
    }

    #[doc(hidden)]
    pub fn from_parts((kind, text): (String, String)) -> Self {
        match kind.as_str() {
            "invalid" => Self::Invalid(text),
            "in-use" => Self::InUse(text),
            "busy" => Self::Busy(text),
            "missing" => Self::Missing(text),
            "incomplete" => Self::Incomplete(text),
            "no-space" => Self::NoSpace(text),
            "changed" => Self::Changed(text),
            _ => Self::Io(io::Error::other(text)),
        }
    }
}
