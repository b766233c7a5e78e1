//! Replaces the content of a volume with that of a snapshot or a backup.
//!
//! Where it can, `swap` exchanges the volume's directory. Otherwise the archive is verified and the
//! present content is saved first. The parts are then marked as incomplete while they are written, and
//! `undo` puts the saved content back after a failure or a kill. Afterwards the volume is read back, to
//! find the properties of files that it did not keep.

use std::{
    cell::RefCell,
    collections::BTreeSet,
    io::{self, Read},
    path::Path,
    sync::atomic::{AtomicU64, Ordering},
};

use reconciler_model::id::LogicalNodeId;
use serde::{Deserialize, Serialize};

use super::{
    archive::{
        item::{Item, Sink, fingerprint},
        manifest::Manifest,
        read::{Archive, Contents, Reopen},
    },
    backend::{Part, Volume},
    error::VolumeError,
    losses::{Expected, Losses, NotKept},
    remote::ArchivePlace,
    snapshots::SavedCopy,
    state::{Gate, Lock, Marker, create_private_dir},
    store::{VolumeStore, parts},
    swap::Kept,
    undo::{Changed, Undo},
};

/// The start of the name of the snapshot that has the replaced content.
pub(super) const PREVIOUS: &str = "before-restore";

/// A restore as the journal has it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RestoreRequest {
    pub task: u64,
    /// The digest of the archive that the user has chosen.
    pub sha256: String,
    /// True if an earlier attempt may have finished.
    pub is_resumed: bool,
}

/// The result of a restore.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Restored {
    /// The archive that was restored.
    pub from: SavedCopy,
    /// The snapshot of the content that was replaced, unless there was none.
    pub previous: Option<SavedCopy>,
    /// The slots whose copies were restored, for a per-slot volume.
    pub slots: Vec<LogicalNodeId>,
    /// What the archive has and the volume did not keep.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_kept: Vec<NotKept>,
}

/// A part to restore.
struct Target<'a> {
    part: Part<'a>,
    /// Selects its content in the archive.
    from: Option<&'a LogicalNodeId>,
    was_present: bool,
}

impl VolumeStore {
    /// Reads a snapshot or a backup completely, and checks that it can be restored into `volume`.
    ///
    /// # Errors
    /// Fails if the file cannot be read, is damaged or unsafe, or does not fit the volume.
    pub fn verify(
        &self,
        volume: &Volume,
        slot: Option<&LogicalNodeId>,
        source: &Path,
    ) -> Result<Manifest, VolumeError> {
        let archive = Archive::open(source, &self.signals.cancelled)?;
        slots_to_restore(volume, slot, &archive.manifest, &archive.slots)?;
        Ok(archive.manifest)
    }

    /// Reads an archive completely, on the machine that has it. [`VolumeError::Invalid`] says what is
    /// wrong with it, without its name.
    #[doc(hidden)]
    pub fn verify_at(
        &self,
        volume: &Volume,
        slot: Option<&LogicalNodeId>,
        source: &ArchivePlace,
    ) -> Result<Contents, VolumeError> {
        if let Some(at) = source.on_host(volume.run) {
            return self.hosts()?.verify_archive(at, slot);
        }
        Contents::of(&source.path, slot, &self.signals.cancelled)
            .map_err(|why| VolumeError::Invalid(why.to_string()))
    }

    /// Restores the archive `source`, and creates the volume if it does not exist. With `slot`,
    /// restores only that slot's copy. The content that it replaces is saved as an archive.
    ///
    /// # Errors
    /// Fails if the archive is not valid, a user of the volume is running, or the content cannot be
    /// saved or written. Only [`VolumeError::Incomplete`] means that the volume was left changed.
    pub fn restore(
        &self,
        volume: &Volume,
        slot: Option<&LogicalNodeId>,
        source: &Path,
    ) -> Result<Restored, VolumeError> {
        let archive = Archive::open(source, &self.signals.cancelled)?;
        if let Some(remote) = &self.remote {
            slots_to_restore(volume, slot, &archive.manifest, &archive.slots)?;
            let from = SavedCopy::new(source.to_owned(), Some(archive.manifest));
            let local = (&self.snapshots(), &self.signals.cancelled);
            return super::remote::restore(remote.as_ref(), (volume, slot), from, local);
        }
        self.replace(volume, slot, &archive, source, None)
    }

    /// Like [`Self::restore`], but it streams the archive, and keeps a replaced directory as it is.
    #[doc(hidden)]
    pub fn restore_from(
        &self,
        volume: &Volume,
        slot: Option<&LogicalNodeId>,
        source: &ArchivePlace,
        request: &RestoreRequest,
    ) -> Result<Restored, VolumeError> {
        let Some(remote) = &self.remote else {
            let archive = Archive::at(&source.path, &self.signals.cancelled);
            return self.restore_requested(volume, slot, archive, &source.path, request);
        };

        if source.host.is_none()
            && !remote.streams_restores(volume.run, volume.spec.site.as_deref())?
        {
            return self.restore(volume, slot, &source.path);
        }
        remote.restore_from((volume, slot), source, request, &self.signals)
    }

    /// The host's part of [`Self::restore_from`], for an archive on another machine.
    #[doc(hidden)]
    pub fn restore_streamed(
        &self,
        volume: &Volume,
        slot: Option<&LogicalNodeId>,
        reopen: Reopen<'_>,
        request: &RestoreRequest,
    ) -> Result<Restored, VolumeError> {
        let archive = Archive::streamed(reopen, &self.signals.cancelled);
        self.restore_requested(volume, slot, archive, Path::new(""), request)
    }

    fn restore_requested(
        &self,
        volume: &Volume,
        slot: Option<&LogicalNodeId>,
        archive: io::Result<Archive<'_>>,
        source: &Path,
        request: &RestoreRequest,
    ) -> Result<Restored, VolumeError> {
        let mut archive = archive.map_err(|error| unchanged(error, None))?;
        if archive.manifest.sha256 != request.sha256 {
            let text = "the archive has been changed since the restore was requested";
            return Err(VolumeError::Invalid(text.to_owned()));
        }

        // Each slot is one more pass over the archive, and only a first one finds the slots.
        if archive.manifest.per_slot {
            let snapshots = self.snapshots();
            create_private_dir(snapshots.root())?;
            let spooled = archive.spooled(&snapshots.root().join("archive"));
            archive =
                spooled.and_then(Archive::verified).map_err(|error| unchanged(error, None))?;
        }
        self.replace(volume, slot, &archive, source, Some(request))
    }

    /// Without a `request`, no directory is exchanged.
    fn replace(
        &self,
        volume: &Volume,
        slot: Option<&LogicalNodeId>,
        archive: &Archive<'_>,
        source: &Path,
        request: Option<&RestoreRequest>,
    ) -> Result<Restored, VolumeError> {
        let slots = slots_to_restore(volume, slot, &archive.manifest, &archive.slots)?;
        let parts = parts(volume, &slots);
        let state = self.state(volume);
        let _command = state.command(volume)?;
        let _gates = self.exclude_users(&parts)?;

        // The record of an exchange must not be overwritten, since only it leads to the old content.
        self.settle_killed_swap(volume)?;
        // If that fails, this restore is the way to repair the volume.
        if let Err(error) = self.undo_killed_restore(volume) {
            tracing::warn!(%error, "cannot undo an earlier restore");
        }

        let mut targets = Vec::new();
        for part in parts {
            let from = part.slot.or(slot).filter(|_| archive.manifest.per_slot);
            targets.push(Target { part, from, was_present: self.is_present(part)? });
        }

        let mut losses = Losses::default();
        let mut previous = None;
        if let ([target @ Target { was_present: true, .. }], Some(request)) =
            (targets.as_slice(), request)
        {
            previous = self.exchange(target, archive, request, &mut losses)?;
        }
        if previous.is_none() {
            previous = self.replace_in_place(volume, &targets, archive, &mut losses)?;
        }

        targets.iter().try_for_each(|target| state.set(Marker::Created, target.part))?;
        targets.iter().try_for_each(|target| state.clear(Marker::Incomplete, target.part))?;
        if volume.spec.copy_of.is_none() {
            state.clear(Marker::Sealed, volume.whole())?;
        }
        self.forget_undo(volume)?;

        let from = SavedCopy::new(source.to_owned(), Some(archive.manifest.clone()));
        Ok(Restored { from, previous, slots, not_kept: losses.0 })
    }

    /// Keeps nodes from starting, and fails if one is running.
    fn exclude_users(&self, parts: &[Part<'_>]) -> Result<Vec<Lock>, VolumeError> {
        let check = || {
            parts.iter().try_for_each(|part| {
                let users = self.users_of(&[*part])?.into_iter().filter(|user| user.running);
                let names = users.map(|user| user.name).collect::<Vec<_>>().join(", ");
                let in_use = VolumeError::InUse(format!("{part} is in use by {names}"));
                if names.is_empty() { Ok(()) } else { Err(in_use) }
            })
        };
        // The first check keeps a closed gate from failing the probes of running nodes.
        check()?;
        let close = |part: &Part<'_>| {
            [Gate::Writers, Gate::Readers].map(|gate| self.state(part.volume).close(gate, *part))
        };
        let gates = parts.iter().flat_map(close).collect::<Result<_, _>>()?;
        check().map(|()| gates)
    }

    /// Returns the snapshot of the old directory, or `None` if that cannot be exchanged.
    fn exchange(
        &self,
        target: &Target<'_>,
        archive: &Archive<'_>,
        request: &RestoreRequest,
        losses: &mut Losses,
    ) -> Result<Option<SavedCopy>, VolumeError> {
        // A second exchange would keep the restored content as one more snapshot.
        if request.is_resumed {
            let is_own = |saved: &SavedCopy| {
                Kept::of(&saved.path).is_some_and(|Kept { replaced_by, .. }| {
                    replaced_by.task == request.task && replaced_by.sha256 == request.sha256
                })
            };
            let snapshots = self.snapshots().of(&target.part.volume.name)?;
            if let Some(kept) = snapshots.into_iter().find(is_own) {
                return Ok(Some(kept));
            }
        }

        let expected = RefCell::default();
        let content = |sink: Sink<'_>| self.export_noting(archive, target.from, &expected, sink);
        let Some(kept) = self.swap(target.part, &content, request)? else { return Ok(None) };

        // The new content is in place, whatever this finds.
        let read = self.read_back(target.part, &expected.borrow(), losses, &mut |_, _| Ok(()));
        if let Err(error) = read {
            tracing::warn!(%error, "cannot read a restored volume back");
        }
        Ok(Some(kept))
    }

    /// Returns the snapshot of the earlier content, unless there was none.
    fn replace_in_place(
        &self,
        volume: &Volume,
        targets: &[Target<'_>],
        archive: &Archive<'_>,
        losses: &mut Losses,
    ) -> Result<Option<SavedCopy>, VolumeError> {
        // This also verifies the archive, before anything changes.
        let mut wanted = Vec::new();
        for target in targets {
            let read = fingerprint(&|sink| archive.export(target.from, sink));
            wanted.push(read.map_err(|error| unchanged(error, None))?);
        }

        let present = targets.iter().filter(|target| target.was_present);
        let present: Vec<_> = present.map(|target| target.part).collect();
        let previous = self.set_aside(volume, &present, PREVIOUS)?;

        let changed = |target: &Target<'_>| Changed {
            slot: target.part.slot.cloned(),
            was_present: target.was_present,
        };
        let snapshot = previous.as_ref().map(|saved| saved.name.clone());
        let undo = Undo { snapshot, parts: targets.iter().map(changed).collect(), swap: None };
        self.record_undo(volume, &undo).map_err(|error| unchanged(error, previous.as_ref()))?;

        if let Err(error) = self.overwrite(volume, targets, archive, &wanted, losses) {
            return Err(self.undo(volume, targets, &undo, previous.as_ref(), &error));
        }
        Ok(previous)
    }

    /// Passes the content of `part` to `sink`, and notes how its properties differ from `expected`.
    pub(super) fn read_back(
        &self,
        part: Part<'_>,
        expected: &Expected,
        losses: &mut Losses,
        sink: Sink<'_>,
    ) -> io::Result<()> {
        let mut unseen = Losses::default();
        let mut compare = |item: &Item, data: &mut dyn io::Read| {
            expected.compare(item, losses);
            sink(item, data)
        };
        self.backend.export(part, &mut compare, &mut unseen)?;
        losses.mark_hidden_as(&unseen);
        Ok(())
    }

    fn overwrite(
        &self,
        volume: &Volume,
        targets: &[Target<'_>],
        archive: &Archive<'_>,
        fingerprints: &[[u8; 32]],
        losses: &mut Losses,
    ) -> Result<(), VolumeError> {
        targets.iter().try_for_each(|it| self.state(volume).set(Marker::Incomplete, it.part))?;
        if volume.is_per_slot() {
            self.ensure(volume.whole())?;
        }
        for (target, wanted) in targets.iter().zip(fingerprints) {
            if !target.was_present {
                self.check_space(target.part)?;
                self.backend.create(target.part)?;
            }
            self.write_and_compare(target.part, archive, target.from, *wanted, losses)?;
        }
        Ok(())
    }

    pub(super) fn write_and_compare(
        &self,
        part: Part<'_>,
        archive: &Archive<'_>,
        from: Option<&LogicalNodeId>,
        wanted: [u8; 32],
        losses: &mut Losses,
    ) -> io::Result<()> {
        let (expected, losses) = (RefCell::default(), RefCell::new(losses));
        self.backend.overwrite(part, &|sink| self.export_noting(archive, from, &expected, sink))?;
        let written = fingerprint(&|sink| {
            self.read_back(part, &expected.borrow(), &mut losses.borrow_mut(), sink)
        })?;
        if written != wanted {
            return Err(io::Error::other(format!("{part} differs from what was written to it")));
        }
        Ok(())
    }

    /// Puts back what was there before a restore that failed with `error`, and describes the result.
    fn undo(
        &self,
        volume: &Volume,
        targets: &[Target<'_>],
        undo: &Undo,
        snapshot: Option<&SavedCopy>,
        error: &VolumeError,
    ) -> VolumeError {
        let is_whole = |()| targets.iter().try_for_each(|target| self.check_complete(target.part));
        match self.put_back(volume, undo).and_then(is_whole) {
            Ok(()) => unchanged(error, snapshot).into(),
            Err(second) => {
                VolumeError::Incomplete(format!("{error}; {second}{}", undo.whereabouts()))
            }
        }
    }

    /// Passes the items of `slot` in `archive` to `sink`, and adds them to `expected`.
    fn export_noting(
        &self,
        archive: &Archive<'_>,
        slot: Option<&LogicalNodeId>,
        expected: &RefCell<Expected>,
        sink: Sink<'_>,
    ) -> io::Result<()> {
        archive.export(slot, &mut |item, data| {
            expected.borrow_mut().add(item);
            sink(item, &mut Counting { data, bytes: &self.signals.written })
        })
    }
}

struct Counting<'a> {
    data: &'a mut dyn Read,
    bytes: &'a AtomicU64,
}

impl Read for Counting<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.data.read(buffer)?;
        self.bytes.fetch_add(count as u64, Ordering::Relaxed);
        Ok(count)
    }
}

/// Names the `snapshot` of a failed restore, because it takes room that the next attempt may need.
fn unchanged(error: impl std::fmt::Display, snapshot: Option<&SavedCopy>) -> io::Error {
    let kept =
        snapshot.map(|saved| format!(", and its new snapshot is kept as {}", saved.path.display()));
    io::Error::other(format!("{error}; the volume is as it was before{}", kept.unwrap_or_default()))
}

/// The slots of a per-slot volume that get content from an archive with the copies of `slots`.
pub(super) fn slots_to_restore(
    volume: &Volume,
    slot: Option<&LogicalNodeId>,
    manifest: &Manifest,
    slots: &BTreeSet<LogicalNodeId>,
) -> Result<Vec<LogicalNodeId>, VolumeError> {
    let whole = volume.whole();
    let held = slots.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    let refuse = |text| Err(VolumeError::Invalid(text));
    match (manifest.per_slot, volume.is_per_slot(), slot) {
        (true, _, Some(slot)) if !slots.contains(slot) => {
            refuse(format!("the archive has no data of {slot}, only of {held}"))
        }
        (true, false, None) => {
            refuse(format!("the archive has the data of {held}; choose one with --slot"))
        }
        (false, true, None) => refuse(format!("{whole} is per-slot; choose a slot with --slot")),
        (false, false, Some(_)) => refuse(format!("{whole} is not per-slot; remove --slot")),
        (true, true, None) => Ok(slots.iter().cloned().collect()),
        (_, true, Some(slot)) => Ok(vec![slot.clone()]),
        (true, false, Some(_)) | (false, false, None) => Ok(Vec::new()),
    }
}
