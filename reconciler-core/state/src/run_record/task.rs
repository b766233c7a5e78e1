//! A backup, snapshot, restore or deletion, from its request to its result.

use alloc::{string::String, vec::Vec};

use serde::{Deserialize, Serialize};

use super::action::{DataAction, FilePath};
use crate::{
    id::{Fence, LogicalNodeId, ResourceName},
    redact::Redacted,
    time::Timestamp,
};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DataTask {
    /// Counts the tasks of the run from 1.
    pub number: u64,
    pub action: DataAction,
    /// `None` if a schedule has fired.
    pub who: Option<Redacted>,
    /// The driver that accepted it. Any other must expect a part of the work to be done.
    pub fence: Fence,
    pub stage: TaskStage,
    /// The start of the stage.
    pub since: Timestamp,
    /// The slots that it has stopped. They are off only while it is [`TaskStage::Active`].
    pub slots: Vec<LogicalNodeId>,
    pub is_cancelled: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TaskStage {
    /// It waits for its turn.
    Queued,
    Active,
    /// This driver has read the volume and started the nodes again. The archive is not complete yet.
    Read(Fence),
    Ended(TaskEnd),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskEnd {
    pub outcome: DataOutcome,
    /// True once a client has received the outcome. A failure that none has received is a problem.
    pub is_seen: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DataOutcome {
    Done(CopyReport),
    Failed(DataFailure, Redacted),
    Cancelled,
}

/// The kind of a failure, from which a client takes its exit code and its advice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DataFailure {
    Invalid,
    InUse,
    Busy,
    /// The data was left changed.
    Incomplete,
    Unavailable,
}

/// The details of a success. Each is empty where it does not apply.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CopyReport {
    /// The path, or `HOST:PATH`, of a scheduled backup.
    pub archive: Option<String>,
    /// The snapshot of the content that a restore replaced.
    pub previous: Option<FilePath>,
    /// The slots whose copies were restored.
    pub slots: Vec<LogicalNodeId>,
    /// The losses of the archive, or of the restored volume.
    pub not_kept: Vec<LostProperty>,
    /// The losses of `previous`.
    pub not_saved: Vec<LostProperty>,
    /// True if no node was ready to run `before`.
    pub skipped_before: bool,
    /// True if an earlier driver had begun the task.
    pub was_resumed: bool,
}

/// A property of files that a copy did not keep, as the store of volumes reports it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LostProperty {
    pub property: String,
    pub hidden: bool,
    pub count: u64,
    pub paths: Vec<String>,
}

impl DataTask {
    pub const fn end(&self) -> Option<&TaskEnd> {
        if let TaskStage::Ended(end) = &self.stage { Some(end) } else { None }
    }

    pub const fn is_open(&self) -> bool {
        self.end().is_none()
    }

    pub fn volume(&self) -> Option<&ResourceName> {
        self.action.on_volume().map(|work| &work.volume)
    }

    /// The slots that are off for it now.
    pub fn stopped(&self) -> &[LogicalNodeId] {
        if self.stage == TaskStage::Active { &self.slots } else { &[] }
    }
}
