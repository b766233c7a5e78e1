//! Writes a volume that moves here from another host, while it arrives.
//!
//! The volume is marked as arriving until a driver puts it to use. A move that is repeated replaces only
//! such a volume, so it never touches other data of that name.

use std::{
    cell::RefCell,
    io::{self, Read},
};

use executor_util::disk::byte_size;
use reconciler_model::id::LogicalNodeId;

use super::{
    archive::{
        item::{Item, Kind},
        manifest::Manifest,
        read::read_stream,
    },
    backend::{Found, Part, Volume},
    error::VolumeError,
    losses::{Expected, Losses, NotKept},
    state::Marker,
    store::{MIN_FREE_MIB, VolumeStore},
};

impl VolumeStore {
    /// Creates a volume from `from`, which is the output of [`Self::stream`] followed by its header. A
    /// per-slot volume is first created without a `slot` and without content, and then gets each slot.
    /// A failure deletes all that has arrived.
    #[doc(hidden)]
    pub fn receive(
        &self,
        volume: &Volume,
        slot: Option<&LogicalNodeId>,
        from: &mut dyn Read,
    ) -> Result<Vec<NotKept>, VolumeError> {
        let state = self.state(volume);
        let whole = volume.whole();
        let _command = state.command(volume)?;
        if !state.has(Marker::Arriving, whole)? {
            let is_taken =
                self.backend.find(whole)? != Found::Absent || !self.slots(volume)?.is_empty();
            if is_taken || slot.is_some() {
                return Err(VolumeError::Invalid(format!(
                    "{} exists already, and is no copy that the run knows of; move it away. If this host was \
                     lost, it may have data that no backup has",
                    self.backend.location(whole)
                )));
            }
        }
        if slot.is_none() {
            self.delete_locked(volume, false)?;
            state.set(Marker::Arriving, whole)?;
            state.set(Marker::Received, whole)?;
        }
        let written = self.write_arriving(Part { volume, slot }, from);
        if written.is_err()
            && let Err(error) = self.delete_locked(volume, false)
        {
            tracing::warn!(%error, "cannot delete an unfinished copy");
        }
        written
    }

    fn write_arriving(
        &self,
        part: Part<'_>,
        from: &mut dyn Read,
    ) -> Result<Vec<NotKept>, VolumeError> {
        let state = self.state(part.volume);
        let mut losses = Losses::default();
        self.check_space(part)?;
        state.set(Marker::Incomplete, part)?;
        self.backend.create(part)?;
        if part.slot.is_some() || !part.volume.is_per_slot() {
            let (manifest, expected) = self.fill(part, from)?;
            if !manifest.writers_stopped {
                return Err(VolumeError::InUse(format!("a writer of {part} was still running")));
            }
            let mut found = (0, 0);
            self.read_back(part, &expected, &mut losses, &mut |item, _| {
                if let Kind::File(size) = item.kind {
                    found = (found.0 + 1, found.1 + size);
                }
                Ok(())
            })?;
            if found != (manifest.files, manifest.bytes) {
                return Err(io::Error::other(format!("{part} differs from what was sent")).into());
            }
        }
        state.set(Marker::Created, part)?;
        state.clear(Marker::Incomplete, part)?;
        Ok(losses.0)
    }

    /// Writes the content, and leaves `min_free` of the disk to the nodes that run here.
    fn fill(&self, part: Part<'_>, from: &mut dyn Read) -> io::Result<(Manifest, Expected)> {
        let reserve = u64::from(part.volume.spec.min_free_mib.unwrap_or(MIN_FREE_MIB)) << 20;
        let room = self.room(part).map_or(u64::MAX, |room| room.free.saturating_sub(reserve));
        let from = RefCell::new(from);
        let result = RefCell::new(None);
        self.backend.overwrite(part, &|sink| {
            let mut expected = Expected::default();
            let mut used = 0_u64;
            let mut write = |item: &Item, data: &mut dyn Read| {
                used = used.saturating_add(item.disk_bytes());
                if used > room {
                    let text =
                        format!("{part} does not fit into the {} that are free", byte_size(room));
                    return Err(io::Error::new(io::ErrorKind::StorageFull, text));
                }
                expected.add(item);
                sink(item, data)
            };
            let manifest = read_stream(*from.borrow_mut(), &self.signals.cancelled, &mut write)?;
            result.replace(Some((manifest, expected)));
            Ok(())
        })?;
        result.into_inner().ok_or_else(|| io::Error::other("the content was not read"))
    }
}
