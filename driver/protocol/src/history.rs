//! The releases of a run, and how a working copy differs from them.

use reconciler_core::{
    id::GroupId,
    release::{FileCounts, Kind, Outcome},
    time::Timestamp,
};
use serde::{Deserialize, Serialize};

/// One line of `levelhead history`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryEntry {
    pub number: u64,
    pub at: Timestamp,
    pub author: String,
    pub commit: Option<String>,
    pub message: Option<String>,
    pub kind: Kind,
    pub result: Outcome,
    pub groups: Vec<GroupChange>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupChange {
    pub group: GroupId,
    /// The short revisions. A new group has no earlier one.
    pub from: Option<String>,
    pub to: String,
    /// The keys of the file that changed.
    pub keys: Vec<String>,
    pub files: Option<FileCounts>,
    /// For a rollback, the release that first had the revision.
    pub restores: Option<u64>,
    /// True if this is the group's present release.
    pub current: bool,
}

/// A group for which `up` would deploy something that no driver deploys by itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Undeployed {
    pub group: GroupId,
    pub cause: UndeployedCause,
    pub files: Option<FileCounts>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum UndeployedCause {
    Source,
    Files,
    Build,
    /// The file still declares what a person rolled back.
    Rollback,
}
