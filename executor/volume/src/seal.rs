//! Seals the data that a move has left on its old host.
//!
//! A journal from before the move takes that data for the volume. The seal keeps its nodes from starting
//! there, and names the new host.

use std::io;

use super::{backend::Volume, error::VolumeError, state::Marker, store::VolumeStore};

impl VolumeStore {
    /// Marks the data here as an old copy of the volume on the host `current`.
    #[doc(hidden)]
    pub fn seal(&self, copy: &Volume, current: &str) -> Result<(), VolumeError> {
        let state = self.state(copy);
        if self.moved_to(copy)?.as_deref() == Some(current) {
            return Ok(());
        }
        let _command = state.command(copy)?;
        // The copy may have been deleted meanwhile, to make way for a move back.
        if self.exists(copy)? && !state.has(Marker::Arriving, copy.whole())? {
            state.set_text(Marker::Sealed, copy.whole(), current)?;
            state.clear(Marker::Received, copy.whole())?;
        }
        Ok(())
    }

    /// The host that the seal names.
    pub(super) fn moved_to(&self, volume: &Volume) -> io::Result<Option<String>> {
        self.state(volume).text(Marker::Sealed, volume.whole())
    }

    /// Fails if the caller takes an old copy for the volume.
    pub(super) fn check_current(&self, volume: &Volume) -> Result<(), VolumeError> {
        if volume.spec.copy_of.is_some() {
            return Ok(());
        }
        let Some(host) = self.moved_to(volume)? else { return Ok(()) };
        let name = &volume.name;
        let unseal = self.state(volume).how_to_clear(Marker::Sealed, volume.whole());
        Err(VolumeError::Invalid(format!(
            "volume `{name}` has moved to host {host}, and this is its old copy; run `levelhead volume move {name} {host}` to use the data there, or {unseal} to use the old copy"
        )))
    }

    /// Fails if the caller takes the volume for an old copy. A driver that knows of every move seals the
    /// copy soon, so the error is worth a retry.
    pub(super) fn check_disposable(&self, volume: &Volume) -> Result<(), VolumeError> {
        let state = self.state(volume);
        let whole = volume.whole();
        if volume.spec.copy_of.is_none()
            || !state.has(Marker::Received, whole)?
            || state.has(Marker::Arriving, whole)?
        {
            return Ok(());
        }
        Err(VolumeError::Busy(format!(
            "{} may be the newest data of {whole}, because a move has brought it here; to delete it anyway, {}",
            self.backend.location(whole),
            state.how_to_clear(Marker::Received, whole)
        )))
    }
}
