//! Makes snapshots and backups.

use std::{io, path::Path};

use reconciler_model::id::LogicalNodeId;

use super::{
    archive::{
        manifest::Manifest,
        write::{Add, stream, write},
    },
    backend::{Found, Part, Volume},
    error::VolumeError,
    losses::Losses,
    received::{NewArchive, Streamed},
    remote::ArchivePlace,
    snapshots::{SavedCopy, Snapshots},
    state::{Gate, Lock, Marker, create_private_dir},
    store::{VolumeStore, parts},
};

impl VolumeStore {
    /// The file for a new snapshot, by default `snapshot-N`. Pass it to [`Self::save`].
    ///
    /// # Errors
    /// Fails if the name is invalid or in use.
    pub fn new_snapshot(
        &self,
        volume: &Volume,
        name: Option<&str>,
    ) -> Result<std::path::PathBuf, VolumeError> {
        let (all, of) = (self.snapshots(), &volume.name);
        let path = name.map_or_else(|| all.next(of, "snapshot"), |name| all.path(of, name))?;
        if let Some(name) = name
            && (path.exists() || path.with_extension("").exists())
        {
            let whole = volume.whole();
            return Err(VolumeError::Invalid(format!("{whole} already has a snapshot `{name}`")));
        }
        path.parent().map_or(Ok(()), create_private_dir)?;
        Ok(path)
    }

    /// The snapshots of `volume` in this store's directory, or for a remote store on the volume's host.
    #[doc(hidden)]
    pub fn snapshots_beside(&self, volume: &Volume) -> Result<Vec<SavedCopy>, VolumeError> {
        match &self.remote {
            Some(remote) => remote.snapshots(volume),
            None => Ok(self.snapshots().of(&volume.name)?),
        }
    }

    /// Deletes a snapshot of `volume`, if it exists.
    #[doc(hidden)]
    pub fn delete_snapshot(&self, volume: &Volume, at: &ArchivePlace) -> Result<(), VolumeError> {
        let name = at.path.file_stem().unwrap_or_default().to_string_lossy();
        if at.host.is_some() {
            return self.hosts()?.delete_snapshot(volume, at);
        }

        // An unfinished restore may need this very snapshot to put the content back.
        let _command = self.state(volume).command(volume)?;
        self.undo_killed_restore(volume)?;

        // The volume may have had another provider when the snapshot was made.
        let provider_dir = at.path.ancestors().nth(3).unwrap_or(&at.path);
        Snapshots::new(provider_dir).delete(&volume.name, &name)
    }

    /// Writes a volume, or one slot's copy of it, to the new file `target`. The file appears only
    /// after it was read back and verified.
    ///
    /// If no writer is running, none can start until the copy is done.
    ///
    /// # Errors
    /// Fails if the volume is missing or incomplete, or the file exists or cannot be written.
    pub fn save(
        &self,
        volume: &Volume,
        slot: Option<&LogicalNodeId>,
        target: &Path,
    ) -> Result<SavedCopy, VolumeError> {
        if let Some(remote) = &self.remote {
            let new = NewArchive::create(target)?;
            let not_kept = remote.save((volume, slot), new.file(), &self.signals)?;
            return Ok(SavedCopy { not_kept, ..new.publish(&self.signals.cancelled)? });
        }
        self.read(volume, slot, |parts, manifest, gates| self.write(parts, manifest, gates, target))
    }

    /// Like [`Self::save`], without using a disk. The receiver puts the header into place, and verifies the result.
    #[doc(hidden)]
    pub fn stream(
        &self,
        volume: &Volume,
        slot: Option<&LogicalNodeId>,
        to: &mut dyn io::Write,
    ) -> Result<Streamed, VolumeError> {
        self.read(volume, slot, |parts, manifest, _gates| {
            let per_slot = manifest.per_slot;
            let mut losses = Losses::default();
            let header = stream(to, manifest, &self.signals.cancelled, |archive| {
                self.export(parts, per_slot, archive, &mut losses)
            })?;
            Ok(Streamed { header, not_kept: losses.0 })
        })
    }

    /// Resolves once a copy has read the whole volume, so that its writers can start. The archive may not be
    /// transferred or verified yet.
    #[doc(hidden)]
    pub async fn until_read(&self) {
        self.signals.read.notified().await;
    }

    /// Checks that the volume can be copied. `copy` gets the locks that keep its writers from starting.
    fn read<T>(
        &self,
        volume: &Volume,
        slot: Option<&LogicalNodeId>,
        copy: impl FnOnce(&[Part<'_>], Manifest, Option<Vec<Lock>>) -> Result<T, VolumeError>,
    ) -> Result<T, VolumeError> {
        let _command = self.state(volume).command(volume)?;
        self.undo_killed_restore(volume)?;
        self.check_current(volume)?;
        let slots = self.selected(volume, slot)?;
        let parts = parts(volume, &slots);
        if parts.is_empty() {
            return Err(VolumeError::Missing(format!("no slot has {} yet", volume.whole())));
        }
        for part in &parts {
            self.check_complete(*part)?;
            if self.backend.find(*part)? != Found::Present {
                return Err(VolumeError::Missing(format!("{part} does not exist")));
            }
        }
        let gates = self.exclude_writers(&parts)?;
        let per_slot = volume.is_per_slot() && slot.is_none();
        let mut manifest = Manifest::new(volume, gates.is_some(), per_slot);
        manifest.lacks_slots = per_slot && !self.lost_slots(volume, &slots)?.is_empty();
        copy(&parts, manifest, gates)
    }

    /// Keeps writers from starting. Returns `None` if one is running already.
    fn exclude_writers(&self, parts: &[Part<'_>]) -> Result<Option<Vec<Lock>>, VolumeError> {
        let has_writer =
            || self.users_of(parts).map(|users| users.iter().any(|it| it.running && it.writes));
        if has_writer()? {
            return Ok(None);
        }
        let gates = parts.iter().map(|part| self.state(part.volume).close(Gate::Writers, *part));
        match gates.collect() {
            Ok(gates) => Ok((!has_writer()?).then_some(gates)),
            Err(VolumeError::InUse(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Saves the complete ones among `parts`, which have no writer, as the snapshot `PREFIX-N`.
    pub(super) fn set_aside(
        &self,
        volume: &Volume,
        parts: &[Part<'_>],
        prefix: &str,
    ) -> Result<Option<SavedCopy>, VolumeError> {
        let mut complete = Vec::new();
        for part in parts {
            complete.extend((!self.state(volume).has(Marker::Incomplete, *part)?).then_some(*part));
        }
        if complete.is_empty() {
            return Ok(None);
        }
        let target = self.snapshots().next(&volume.name, prefix)?;
        target.parent().map_or(Ok(()), create_private_dir)?;
        self.write(&complete, Manifest::new(volume, true, volume.is_per_slot()), None, &target)
            .map(Some)
    }

    fn write(
        &self,
        parts: &[Part<'_>],
        manifest: Manifest,
        gates: Option<Vec<Lock>>,
        target: &Path,
    ) -> Result<SavedCopy, VolumeError> {
        let (per_slot, mut losses) = (manifest.per_slot, Losses::default());
        let manifest = write(target, manifest, &self.signals.cancelled, |archive| {
            self.export(parts, per_slot, archive, &mut losses)?;
            if let Some(gates) = gates {
                drop(gates);
                self.signals.read.notify_one();
            }
            Ok(())
        })?;
        Ok(SavedCopy { not_kept: losses.0, ..SavedCopy::new(target.to_owned(), Some(manifest)) })
    }

    fn export(
        &self,
        parts: &[Part<'_>],
        per_slot: bool,
        archive: Add<'_>,
        losses: &mut Losses,
    ) -> io::Result<()> {
        parts.iter().try_for_each(|part| {
            let slot = if per_slot { part.slot } else { None };
            self.backend.export(*part, &mut |item, data| archive(slot, item, data), losses)
        })
    }
}
