//! Checks that a restore fits, before any node is stopped for it.

use std::io;

use executor_util::disk::{Room, byte_size};
use reconciler_model::id::LogicalNodeId;

use super::{
    archive::{item::Item, read::Contents},
    backend::{Part, Volume},
    error::VolumeError,
    file_tree,
    losses::Losses,
    restore::slots_to_restore,
    state::Marker,
    store::{VolumeStore, parts},
};

/// The space that a restore takes in addition to the present content.
#[derive(Debug, PartialEq, Eq)]
struct Needs {
    at_volume: u64,
    at_snapshots: u64,
}

impl VolumeStore {
    /// Fails if an archive with `contents` does not suit `volume`, or its disks lack the room.
    #[doc(hidden)]
    pub fn check_room(
        &self,
        volume: &Volume,
        slot: Option<&LogicalNodeId>,
        contents: &Contents,
    ) -> Result<(), VolumeError> {
        let slots = slots_to_restore(volume, slot, &contents.manifest, &contents.slots)?;
        // A file system that compresses may hold more than it seems to.
        if volume.spec.min_free_mib == Some(0) {
            return Ok(());
        }
        if let Some(remote) = &self.remote {
            return remote.check_room((volume, slot), contents);
        }

        let parts = parts(volume, &slots);
        let needs = self.needs(&parts, contents)?;
        let at_volume = parts.first().and_then(|part| self.room(*part));
        needs.check(volume, at_volume, Room::at(self.snapshots().root()))
    }

    fn needs(&self, parts: &[Part<'_>], contents: &Contents) -> Result<Needs, VolumeError> {
        let unpacked = contents.disk_bytes;
        // An archive of several slots may have to be stored before it is unpacked.
        let mut at_snapshots = if contents.slots.len() > 1 { unpacked } else { 0 };

        let mut freed = 0_u64;
        for part in parts {
            if !self.is_present(*part)? {
                continue;
            }
            if parts.len() == 1 && self.swappable(*part)?.is_some() {
                break;
            }

            let size = self.disk_bytes(*part)?;
            freed = freed.saturating_add(size);
            if !self.state(part.volume).has(Marker::Incomplete, *part)? {
                at_snapshots = at_snapshots.saturating_add(size);
            }
        }
        Ok(Needs { at_volume: unpacked.saturating_sub(freed), at_snapshots })
    }

    fn disk_bytes(&self, part: Part<'_>) -> io::Result<u64> {
        let Some(directory) = self.backend.directory(part)? else {
            return Ok(self.backend.size(part).unwrap_or(0));
        };

        let mut total = 0_u64;
        let mut add = |item: &Item, _: &mut dyn io::Read| {
            total = total.saturating_add(item.disk_bytes());
            Ok(())
        };
        file_tree::walk(&directory.path, &mut add, &mut Losses::default())?;
        Ok(total)
    }
}

impl Needs {
    /// A disk that cannot be measured passes.
    fn check(
        &self,
        volume: &Volume,
        at_volume: Option<Room>,
        at_snapshots: Option<Room>,
    ) -> Result<(), VolumeError> {
        let refuse = |needed, free, place| {
            Err(VolumeError::NoSpace(format!(
                "the restore of {} needs {} of free space {place}, but there is only {}; nothing was changed",
                volume.whole(),
                byte_size(needed),
                byte_size(free)
            )))
        };

        if let Some(room) = at_snapshots
            && self.at_snapshots > 0
        {
            let is_shared = at_volume.is_some_and(|other| other.device == room.device);
            let beside = if is_shared { self.at_volume.max(room.reserve) } else { room.reserve };
            let needed = self.at_snapshots.saturating_add(beside);
            if needed > room.free {
                return refuse(needed, room.free, "for a snapshot of the present content");
            }
        }

        match at_volume {
            Some(room) if self.at_volume > room.free => {
                refuse(self.at_volume, room.free, "on the volume's disk")
            }
            Some(_) | None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use reconciler_model::{desired::VolumeSpec, id::Uuid};

    use super::*;

    #[test]
    fn each_disk_must_hold_its_share() {
        let spec = VolumeSpec::new("process".parse().unwrap());
        let volume = Volume::new(Uuid::from_bytes([1; 16]), "data".parse().unwrap(), spec);
        let disk = |device, free| Some(Room { device, free, reserve: 10 });
        let check = |at_volume, at_snapshots, own, other| {
            let result = Needs { at_volume, at_snapshots }.check(&volume, own, other);
            result.map_err(|error| error.to_string())
        };

        assert_eq!(check(100, 0, disk(1, 100), disk(1, 100)), Ok(()));
        let error = check(100, 0, disk(1, 99), disk(2, 1_000)).unwrap_err();
        assert!(error.contains("needs 100 B") && error.contains("only 99 B"), "{error}");

        assert_eq!(check(50, 60, disk(1, 50), disk(2, 70)), Ok(()));
        assert!(check(50, 60, disk(1, 50), disk(2, 69)).is_err());
        assert!(check(50, 60, disk(1, 109), disk(1, 109)).unwrap_err().contains("needs 110 B"));
        assert_eq!(check(50, 60, None, None), Ok(()));
    }
}
