//! The things that can be done with data.

use alloc::{boxed::Box, string::String, vec::Vec};
use core::fmt;

use serde::{Deserialize, Serialize};

use crate::{
    desired::{ClusterShape, VolumeSpec},
    id::{LogicalNodeId, ProviderName, ResourceName},
};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DataAction {
    Volume(Box<VolumeWork>),
    /// Deletes data once the nodes of its slots are gone.
    DeleteSlotData(Vec<SlotDataSet>),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "journals store these fields")]
pub struct VolumeWork {
    pub volume: ResourceName,
    /// The place of the data.
    pub spec: VolumeSpec,
    /// The file, if only that declares the volume. A provider may need the groups that mount it.
    pub file: Option<Box<ClusterShape>>,
    /// Selects one copy of a per-slot volume, or of an archive.
    pub slot: Option<LogicalNodeId>,
    /// True if the user asked to stop the nodes that are in the way.
    pub stop: bool,
    /// True if the volume changed during a first copy, so that this one stops the services that write to it.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub is_repeat: bool,
    pub action: VolumeAction,
    /// The host that has the file of `action`, unless the driver's machine has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file_host: Option<String>,
    /// True if a [`VolumeAction::Snapshot`] is to be deleted. It is no action of its own, because
    /// version 0.1.4 could then not read the run's record.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub deletes_snapshot: bool,
    /// True if nothing is copied, and the user only accepts the content of a reverted volume.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub keeps_current: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum VolumeAction {
    /// Makes the open run of the volume's schedule.
    ScheduledBackup,
    Backup(FilePath),
    /// Like a backup, but it does not run `before`, which would change the volume.
    Snapshot(FilePath),
    Restore {
        archive: FilePath,
        /// The digest in its manifest. The file may be replaced before a driver gets to it.
        sha256: String,
        /// The archive as the user named it.
        name: String,
        /// True if `archive` is a copy for this restore, which is removed afterwards.
        is_staged: bool,
        /// The last release of this run whose migrations the archive has had.
        #[serde(default)]
        release: u64,
    },
}

/// One directory or volume of a slot, as its provider lists it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SlotDataSet {
    pub provider: ProviderName,
    pub id: String,
    pub location: String,
    pub slot: LogicalNodeId,
    /// True for data of the whole run, such as the directories of releases. `slot` then means nothing.
    pub is_shared: bool,
}

/// An absolute path on the driver's machine, or a path on a host. It need not be UTF-8.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FilePath(pub Vec<u8>);

impl DataAction {
    pub fn on_volume(&self) -> Option<&VolumeWork> {
        match self {
            Self::Volume(work) => Some(work),
            Self::DeleteSlotData(_) => None,
        }
    }

    pub fn is_restore(&self) -> bool {
        self.on_volume().is_some_and(VolumeWork::is_restore)
    }

    pub fn is_scheduled(&self) -> bool {
        self.on_volume().is_some_and(VolumeWork::is_scheduled)
    }

    /// True for a snapshot or a backup.
    pub fn only_reads(&self) -> bool {
        self.on_volume().is_some_and(|work| !work.is_restore())
    }
}

impl VolumeWork {
    /// Work on the whole of an applied volume, whose nodes keep running.
    pub const fn new(volume: ResourceName, spec: VolumeSpec, action: VolumeAction) -> Self {
        Self {
            volume,
            spec,
            file: None,
            slot: None,
            stop: false,
            is_repeat: false,
            action,
            file_host: None,
            deletes_snapshot: false,
            keeps_current: false,
        }
    }

    pub const fn stops_nodes(&self) -> bool {
        self.stop || self.is_repeat
    }

    pub const fn is_restore(&self) -> bool {
        matches!(self.action, VolumeAction::Restore { .. })
    }

    pub const fn is_scheduled(&self) -> bool {
        matches!(self.action, VolumeAction::ScheduledBackup)
    }
}

impl VolumeAction {
    /// The subcommand of `volume` that asks for it.
    pub const fn verb(&self) -> &'static str {
        match self {
            Self::ScheduledBackup | Self::Backup(_) => "backup",
            Self::Snapshot(_) => "snapshot",
            Self::Restore { .. } => "restore",
        }
    }
}

impl fmt::Display for DataAction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Volume(work) if work.deletes_snapshot => {
                write!(f, "deletion of a snapshot of {}", work.volume)
            }
            Self::Volume(work) if work.keeps_current => {
                write!(f, "acceptance of the content of {}", work.volume)
            }
            Self::Volume(work) => write!(f, "{} of {}", work.action.verb(), work.volume),
            Self::DeleteSlotData(_) => f.write_str("deletion of slot data"),
        }
    }
}

impl fmt::Display for FilePath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&String::from_utf8_lossy(&self.0))
    }
}
