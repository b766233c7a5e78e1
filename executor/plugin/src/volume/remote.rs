//! Volumes on another machine, where a store of its own does the work and holds the locks.
//! Archives, and so snapshots, are kept on this machine.

use std::{fmt, fs::File, io, os::fd::AsRawFd as _, path::Path, sync::atomic::AtomicBool};

use reconciler_core::{
    effect::EffectFailure,
    id::{Fence, LogicalNodeId},
};
use serde::{Deserialize, Serialize};

use super::{
    archive::{
        item::{Sink, Source},
        new_file::NewFile,
        read::Archive,
    },
    backend::{Found, Part, Volume, VolumeBackend, VolumeUser},
    error::{VolumeError, cannot},
    losses::{Losses, NotKept},
    restore::Restored,
    snapshots::{SavedCopy, Snapshots},
    state::create_private_dir,
    store::VolumeReport,
};

/// A volume, and the slot whose copy is meant.
type Subject<'a> = (&'a Volume, Option<&'a LogicalNodeId>);

/// The result of a restore on another machine.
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

    fn save(&self, subject: Subject<'_>, target: File) -> Result<Vec<NotKept>, VolumeError>;

    /// Writes the content that is replaced to `previous`, if there is any. Once `cancelled` is set,
    /// it makes the other machine undo its work, and waits for that.
    fn restore(
        &self,
        subject: Subject<'_>,
        source: File,
        previous: File,
        cancelled: &AtomicBool,
    ) -> Result<RemoteRestore, VolumeError>;
}

pub(super) fn save(
    remote: &dyn RemoteVolumes,
    subject: Subject<'_>,
    target: &Path,
    cancelled: &AtomicBool,
) -> Result<SavedCopy, VolumeError> {
    if target.symlink_metadata().is_ok() {
        return Err(VolumeError::Invalid(format!("{} already exists", target.display())));
    }
    let new = NewFile::beside(target).map_err(cannot("create", target))?;
    let not_kept = remote.save(subject, new.file.try_clone()?)?;
    Ok(SavedCopy { not_kept, ..publish(new, target, cancelled)? })
}

pub(super) fn restore(
    remote: &dyn RemoteVolumes,
    subject: Subject<'_>,
    from: SavedCopy,
    (snapshots, cancelled): (&Snapshots, &AtomicBool),
) -> Result<Restored, VolumeError> {
    let target = snapshots.next(&subject.0.name, "before-restore")?;
    target.parent().map_or(Ok(()), create_private_dir)?;
    let new = NewFile::beside(&target).map_err(cannot("create", &target))?;
    let RemoteRestore { slots, not_kept, not_saved } =
        remote.restore(subject, File::open(&from.path)?, new.file.try_clone()?, cancelled)?;
    let had_content = new.file.metadata()?.len() > 0;
    // The volume has been restored, so it is too late for an interruption.
    let previous = had_content.then(|| publish(new, &target, &AtomicBool::new(false)));
    let previous = previous.transpose().map_err(|why| {
        io::Error::other(format!(
            "the volume was restored, but its earlier content is only on its host: {why}"
        ))
    })?;
    let previous = previous.map(|saved| SavedCopy { not_kept: not_saved, ..saved });
    Ok(Restored { from, previous, slots, not_kept })
}

/// Verifies a received archive, and gives it its name.
fn publish(new: NewFile, target: &Path, cancelled: &AtomicBool) -> Result<SavedCopy, VolumeError> {
    new.file.sync_all()?;
    let unnamed = format!("/proc/self/fd/{}", new.file.as_raw_fd());
    let manifest = Archive::open(Path::new(&unnamed), cancelled)?.manifest;
    new.publish(target).map_err(cannot("write", target))?;
    Ok(SavedCopy::new(target.to_owned(), Some(manifest)))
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

    fn free_bytes(&self, _: Part<'_>) -> Option<u64> {
        None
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
            _ => Self::Io(io::Error::other(text)),
        }
    }
}
