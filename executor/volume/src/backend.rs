//! The operations through which a provider holds volumes.

use std::{fmt, io, path::PathBuf};

use reconciler_model::{
    desired::{VolumeAccess, VolumeSpec},
    effect::EffectFailure,
    id::{Fence, LogicalNodeId, ResourceName, Uuid},
    time::Millis,
};
use serde::{Deserialize, Serialize};

use super::{
    archive::item::{Sink, Source},
    losses::Losses,
    pause::Writers,
};

/// A volume of a run.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Volume {
    /// The run.
    pub run: Uuid,
    /// Its name in the config file.
    pub name: ResourceName,
    /// Its declaration.
    pub spec: VolumeSpec,
    /// The release that its archives record.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub release: Option<u64>,
    /// True if the user accepts a copy whose files are from different moments.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_change: bool,
    /// The longest that a copy may pause its writers. `None` if it may not.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pause_max: Option<Millis>,
}

impl Volume {
    /// Describes a volume.
    pub const fn new(run: Uuid, name: ResourceName, spec: VolumeSpec) -> Self {
        Self { run, name, spec, release: None, may_change: false, pause_max: None }
    }

    #[doc(hidden)]
    pub fn is_per_slot(&self) -> bool {
        self.spec.access == VolumeAccess::PerSlot
    }

    #[doc(hidden)]
    pub const fn whole(&self) -> Part<'_> {
        Part { volume: self, slot: None }
    }

    /// The part that `slot` mounts.
    #[doc(hidden)]
    pub fn part<'a>(&'a self, slot: &'a LogicalNodeId) -> Part<'a> {
        Part { volume: self, slot: self.is_per_slot().then_some(slot) }
    }
}

/// A volume, or one slot's copy of a per-slot volume.
#[derive(Clone, Copy, Debug)]
pub struct Part<'a> {
    pub volume: &'a Volume,
    pub slot: Option<&'a LogicalNodeId>,
}

impl fmt::Display for Part<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "volume `{}`", self.volume.name)?;
        self.slot.map_or(Ok(()), |slot| write!(f, " of {slot}"))
    }
}

/// What is at the location of a part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Found {
    Absent,
    /// Something that this run did not create. An external volume is never foreign.
    Foreign,
    Present,
}

/// A node or container that mounts a volume.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct VolumeUser {
    /// The node's slot, or the name of a container that is not part of the run.
    pub name: String,
    /// True if it is a node of the run.
    pub is_node: bool,
    /// False if it mounts the volume read-only.
    pub writes: bool,
    /// False if it is stopped.
    pub running: bool,
    #[doc(hidden)]
    #[serde(skip)]
    pub non_exhaustive: (),
}

/// The directory of a part, if this process can read it.
pub struct Directory {
    pub path: PathBuf,
    /// False if others may have it open or mounted, so that it must stay the same one.
    pub is_replaceable: bool,
    /// True if a directory beside it outlasts the deletion of the volume.
    pub keeps_neighbours: bool,
}

/// Stores volumes. All calls block.
pub trait VolumeBackend: Send + Sync + fmt::Debug {
    /// Gives all parts of `volume` its declared size.
    fn grow(&self, _volume: &Volume) -> io::Result<()> {
        Ok(())
    }

    /// Refuses the fence of a driver that has been superseded.
    fn admit(&self, fence: Fence) -> Result<(), EffectFailure>;

    /// Gives a backend that has no driver the groups that mount its volumes.
    fn set_shape(&self, _shape: &reconciler_model::desired::ClusterShape) {}

    /// The directory, or the name at the backend.
    fn location(&self, part: Part<'_>) -> String;

    fn find(&self, part: Part<'_>) -> io::Result<Found>;

    /// Records that a volume which exists is a disk of its own, if it is.
    fn note_disk(&self, _volume: &Volume) -> io::Result<()> {
        Ok(())
    }

    /// Says why the run must not begin to use a volume, if data or a writer from outside the run is
    /// in the way. `new_in` is the name of the run, if the volume is new to it.
    fn objection(&self, _volume: &Volume, _new_in: Option<&str>) -> io::Result<Option<String>> {
        Ok(None)
    }

    /// The slots that have a copy of a per-slot volume, in order.
    fn slots(&self, volume: &Volume) -> io::Result<Vec<LogicalNodeId>>;

    fn create(&self, part: Part<'_>) -> io::Result<()>;

    /// Deletes a part that is present.
    fn delete(&self, part: Part<'_>) -> io::Result<()>;

    /// A path on the file system of a part, which need not exist. `None` if that is on another machine.
    fn disk(&self, _part: Part<'_>) -> Option<PathBuf> {
        None
    }

    /// The total length of its files, if it can be measured.
    fn size(&self, part: Part<'_>) -> Option<u64>;

    fn users(&self, part: Part<'_>) -> io::Result<Vec<VolumeUser>>;

    /// `None` if the backend cannot pause them.
    fn writers(&self) -> Option<&dyn Writers> {
        None
    }

    /// Passes the content to `sink`, each directory before its entries. Adds to `losses` what it
    /// leaves out or cannot see.
    fn export(&self, part: Part<'_>, sink: Sink<'_>, losses: &mut Losses) -> io::Result<()>;

    fn directory(&self, _part: Part<'_>) -> io::Result<Option<Directory>> {
        Ok(None)
    }

    /// Drops what the backend remembers about the content, before its directory is replaced.
    fn forget_content(&self, _part: Part<'_>) -> io::Result<()> {
        Ok(())
    }

    /// Deletes the content and writes new content. A failure may leave any mixture of the two.
    fn overwrite(&self, part: Part<'_>, content: Source<'_>) -> io::Result<()>;
}
