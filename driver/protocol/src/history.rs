//! The releases of a run, and how a working copy differs from them.

use std::fmt;

use reconciler_core::{
    id::GroupId,
    release::{Busy, FileCounts, Kind, Outcome},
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
    /// Set unless the release got past its preparation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub preparation: Option<Preparation>,
    /// For a rollback after which every group is as in one earlier release: that release.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restores: Option<u64>,
    /// True for the release that the run is at. A driver before 0.1.5 marks none.
    #[serde(default)]
    pub serving: bool,
}

/// The release that the run is at. `history` may be in any order.
pub fn serving(history: &[HistoryEntry]) -> Option<&HistoryEntry> {
    let deployed = history.iter().filter(|release| release.result == Outcome::Deployed);
    history.iter().find(|release| release.serving).or(deployed.max_by_key(|release| release.number))
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "state", rename_all = "kebab-case")]
pub enum Preparation {
    Running,
    Cancelled,
    Failed { error: String },
}

impl HistoryEntry {
    /// The result for display.
    pub fn result_text(&self) -> String {
        match self.preparation {
            Some(Preparation::Running) => "preparing".to_owned(),
            Some(Preparation::Cancelled) => "cancelled".to_owned(),
            Some(Preparation::Failed { .. }) | None => self.result.text_for(self.kind).to_owned(),
        }
    }
}

/// The release that the next deploy waits for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deploying {
    pub release: u64,
    pub author: String,
    /// The job that runs. `None` while the release is preparing.
    pub migration: Option<GroupId>,
    /// The host of that job, if it is unreachable.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unreachable_host: Option<String>,
}

impl From<Busy<'_>> for Deploying {
    fn from(Busy { release, migration, unreachable_host }: Busy<'_>) -> Self {
        Self {
            release: release.number,
            author: release.author.to_string(),
            migration: migration.cloned(),
            unreachable_host: unreachable_host.map(str::to_owned),
        }
    }
}

impl fmt::Display for Deploying {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let author = self.author.strip_prefix("op:").unwrap_or(&self.author);
        write!(f, "release {} by {author} is ", self.release)?;
        match (&self.migration, &self.unreachable_host) {
            (Some(job), None) => write!(f, "running the job `{job}`"),
            (Some(job), Some(host)) => {
                write!(f, "running the job `{job}` on the unreachable host {host}")
            }
            (None, _) => f.write_str("preparing"),
        }
    }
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
    /// For a rollback, the release that the run or else this group goes back to.
    pub restores: Option<u64>,
    /// True if this is the group's present release.
    pub current: bool,
}

/// A group that runs from the working copy, whose code changed after one of its nodes started.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Edited {
    pub group: GroupId,
    /// True if a restart runs a job again.
    pub job: bool,
    /// The file that changed last, relative to the folder of the cluster file.
    pub latest: String,
    /// The number of changed files that were found.
    pub files: usize,
}

impl Edited {
    /// Names the files, as in `app.py and 2 more`.
    pub fn summary(&self) -> String {
        match self.files.saturating_sub(1) {
            0 => self.latest.clone(),
            more => format!("{} and {more} more", self.latest),
        }
    }
}

/// The edits that are on disk, but are not running yet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingEdits {
    /// `up` loads these.
    pub undeployed: Vec<Undeployed>,
    /// `restart` loads these.
    pub edited: Vec<Edited>,
}

/// A group for which `up` would deploy something that no driver deploys by itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Undeployed {
    pub group: GroupId,
    pub cause: UndeployedCause,
    pub files: Option<FileCounts>,
}

impl Undeployed {
    /// Says what differs from the release.
    pub fn summary(&self) -> String {
        match (self.cause, self.files) {
            (UndeployedCause::Source, Some(files)) => files.to_string(),
            (UndeployedCause::Source, None) => "boot.source".to_owned(),
            (UndeployedCause::Files, _) => "boot.files".to_owned(),
            (UndeployedCause::Build, _) => "the build context".to_owned(),
            (UndeployedCause::Rollback, _) => "the file has what was rolled back".to_owned(),
        }
    }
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
