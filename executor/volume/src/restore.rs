//! Replaces the content of a volume with that of a snapshot or a backup.
//!
//! The archive is verified and the present content is saved before anything changes. Where the
//! backend cannot swap the content atomically, the parts are marked as incomplete while they are
//! written, and `undo` puts the saved content back after a failure or a kill. Afterwards the volume is
//! read back, to find the properties of files that it did not keep.

use std::{cell::RefCell, io, path::Path};

use reconciler_model::id::LogicalNodeId;
use serde::Serialize;

use super::{
    archive::{
        item::{Item, Sink, fingerprint},
        manifest::Manifest,
        read::Archive,
    },
    backend::{Part, Volume},
    error::VolumeError,
    losses::{Expected, Losses, NotKept},
    snapshots::SavedCopy,
    state::{Gate, Lock, Marker},
    store::{VolumeStore, parts},
    undo::{Changed, Undo},
};

/// The result of a restore.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Restored {
    /// The archive that was restored.
    pub from: SavedCopy,
    /// The snapshot of the content that was replaced, unless there was none.
    pub previous: Option<SavedCopy>,
    /// The slots whose copies were restored, for a per-slot volume.
    pub slots: Vec<LogicalNodeId>,
    /// What the archive has and the volume did not keep.
    #[serde(skip_serializing_if = "Vec::is_empty")]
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
        slots_to_restore(volume, slot, &archive)?;
        Ok(archive.manifest)
    }

    /// Restores the archive `source`, and creates the volume if it does not exist. With `slot`,
    /// restores only that slot's copy.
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
        let slots = slots_to_restore(volume, slot, &archive)?;
        if let Some(remote) = &self.remote {
            let from = SavedCopy::new(source.to_owned(), Some(archive.manifest));
            let local = (&self.snapshots(), &self.signals.cancelled);
            return super::remote::restore(remote.as_ref(), (volume, slot), from, local);
        }
        let parts = parts(volume, &slots);
        let _command = self.state(volume).command(volume)?;
        let _gates = self.exclude_users(&parts)?;
        // If that fails, this restore is the way to repair the volume.
        if let Err(error) = self.undo_killed_restore(volume) {
            tracing::warn!(%error, "cannot undo an earlier restore");
        }
        let mut targets = Vec::new();
        for part in parts {
            let from = part.slot.or(slot).filter(|_| archive.manifest.per_slot);
            targets.push(Target { part, from, was_present: self.is_present(part)? });
        }
        let present: Vec<_> =
            targets.iter().filter(|it| it.was_present).map(|it| it.part).collect();
        let previous = self.set_aside(volume, &present, "before-restore")?;
        let mut losses = Losses::default();
        let failed = |error| unchanged(error, previous.as_ref());
        if !self.swap(&targets, &archive, &mut losses).map_err(failed)? {
            let changed = |it: &Target<'_>| Changed {
                slot: it.part.slot.cloned(),
                was_present: it.was_present,
            };
            let snapshot = previous.as_ref().map(|saved| saved.name.clone());
            let undo = Undo { snapshot, parts: targets.iter().map(changed).collect() };
            self.record_undo(volume, &undo).map_err(failed)?;
            if let Err(error) = self.overwrite(volume, &targets, &archive, &mut losses) {
                return Err(self.undo(volume, &targets, &undo, previous.as_ref(), &error));
            }
        }
        targets.iter().try_for_each(|it| self.state(volume).set(Marker::Created, it.part))?;
        targets.iter().try_for_each(|it| self.state(volume).clear(Marker::Incomplete, it.part))?;
        if volume.spec.copy_of.is_none() {
            self.state(volume).clear(Marker::Sealed, volume.whole())?;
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

    fn swap(
        &self,
        targets: &[Target<'_>],
        archive: &Archive<'_>,
        losses: &mut Losses,
    ) -> io::Result<bool> {
        let [Target { part, from, was_present: true }] = targets else { return Ok(false) };
        let expected = RefCell::default();
        let content = |sink: Sink<'_>| export_noting(archive, *from, &expected, sink);
        if !self.backend.swap(*part, &content)? {
            return Ok(false);
        }
        // The new content is in place, whatever this finds.
        if let Err(error) = self.read_back(*part, &expected.borrow(), losses, &mut |_, _| Ok(())) {
            tracing::warn!(%error, "cannot read a restored volume back");
        }
        Ok(true)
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
        losses: &mut Losses,
    ) -> Result<(), VolumeError> {
        targets.iter().try_for_each(|it| self.state(volume).set(Marker::Incomplete, it.part))?;
        if volume.is_per_slot() {
            self.ensure(volume.whole())?;
        }
        for target in targets {
            if !target.was_present {
                self.check_space(target.part)?;
                self.backend.create(target.part)?;
            }
            self.write_and_compare(target.part, archive, target.from, losses)?;
        }
        Ok(())
    }

    pub(super) fn write_and_compare(
        &self,
        part: Part<'_>,
        archive: &Archive<'_>,
        from: Option<&LogicalNodeId>,
        losses: &mut Losses,
    ) -> io::Result<()> {
        let (expected, losses) = (RefCell::default(), RefCell::new(losses));
        self.backend.overwrite(part, &|sink| export_noting(archive, from, &expected, sink))?;
        let written = fingerprint(&|sink| {
            self.read_back(part, &expected.borrow(), &mut losses.borrow_mut(), sink)
        })?;
        if written != fingerprint(&|sink| archive.export(from, sink))? {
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
}

/// Passes the items of `slot` in `archive` to `sink`, and adds them to `expected`.
fn export_noting(
    archive: &Archive<'_>,
    slot: Option<&LogicalNodeId>,
    expected: &RefCell<Expected>,
    sink: Sink<'_>,
) -> io::Result<()> {
    archive.export(slot, &mut |item, data| {
        expected.borrow_mut().add(item);
        sink(item, data)
    })
}

/// Names the `snapshot` of a failed restore, because it takes room that the next attempt may need.
fn unchanged(error: impl std::fmt::Display, snapshot: Option<&SavedCopy>) -> io::Error {
    let kept =
        snapshot.map(|saved| format!(", and its new snapshot is kept as {}", saved.path.display()));
    io::Error::other(format!("{error}; the volume is as it was before{}", kept.unwrap_or_default()))
}

/// The slots of a per-slot volume that get content from `archive`.
fn slots_to_restore(
    volume: &Volume,
    slot: Option<&LogicalNodeId>,
    archive: &Archive<'_>,
) -> Result<Vec<LogicalNodeId>, VolumeError> {
    let whole = volume.whole();
    let held = archive.slots.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    let refuse = |text| Err(VolumeError::Invalid(text));
    match (archive.manifest.per_slot, volume.is_per_slot(), slot) {
        (true, _, Some(slot)) if !archive.slots.contains(slot) => {
            refuse(format!("the archive has no data of {slot}, only of {held}"))
        }
        (true, false, None) => {
            refuse(format!("the archive has the data of {held}; choose one with --slot"))
        }
        (false, true, None) => refuse(format!("{whole} is per-slot; choose a slot with --slot")),
        (false, false, Some(_)) => refuse(format!("{whole} is not per-slot; remove --slot")),
        (true, true, None) => Ok(archive.slots.iter().cloned().collect()),
        (_, true, Some(slot)) => Ok(vec![slot.clone()]),
        (true, false, Some(_)) | (false, false, None) => Ok(Vec::new()),
    }
}
