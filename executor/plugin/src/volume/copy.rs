//! Makes snapshots and backups.

use std::path::Path;

use reconciler_core::id::LogicalNodeId;

use super::{
    archive::{manifest::Manifest, write::write},
    backend::{Found, Part, Volume},
    error::VolumeError,
    losses::Losses,
    snapshots::SavedCopy,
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
        if let (Some(name), true) = (name, path.exists()) {
            let whole = volume.whole();
            return Err(VolumeError::Invalid(format!("{whole} already has a snapshot `{name}`")));
        }
        path.parent().map_or(Ok(()), create_private_dir)?;
        Ok(path)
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
            return super::remote::save(remote.as_ref(), (volume, slot), target, &self.cancelled);
        }
        let _command = self.state(volume).command(volume)?;
        self.undo_killed_restore(volume)?;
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
        self.write(&parts, Manifest::new(volume, gates.is_some(), per_slot), target)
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
        self.write(&complete, Manifest::new(volume, true, volume.is_per_slot()), &target).map(Some)
    }

    fn write(
        &self,
        parts: &[Part<'_>],
        manifest: Manifest,
        target: &Path,
    ) -> Result<SavedCopy, VolumeError> {
        let (per_slot, mut losses) = (manifest.per_slot, Losses::default());
        let manifest = write(target, manifest, &self.cancelled, |archive| {
            parts.iter().try_for_each(|part| {
                let slot = part.slot.filter(|_| per_slot);
                self.backend.export(*part, &mut |item, data| archive(slot, item, data), &mut losses)
            })
        })?;
        Ok(SavedCopy { not_kept: losses.0, ..SavedCopy::new(target.to_owned(), Some(manifest)) })
    }
}
