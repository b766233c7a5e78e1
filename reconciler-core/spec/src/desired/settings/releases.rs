//! The releases of a run, as the journal stores them with its shape.
#![allow(missing_docs, reason = "internal")]

use alloc::{collections::BTreeMap, string::String, sync::Arc, vec::Vec};
use core::fmt;

use serde::{Deserialize, Serialize};

use crate::{
    desired::{ClusterShape, Hooks, NodeSpec, Probes, compact_serde::is_default},
    id::{GroupId, RevisionDigest},
    redact::Redacted,
    time::Timestamp,
};

/// The number of deploys that a rollback can undo.
pub const KEPT: usize = 5;

/// The history of a run's releases. Clones share it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Releases {
    /// Oldest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub list: Vec<Arc<Release>>,
    /// The revisions that the last releases replaced.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub kept: Vec<Arc<Kept>>,
    /// For each group that a person rolled back, the written digest of the spec that was undone.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub undone: BTreeMap<GroupId, RevisionDigest>,
    /// For each built image, the id of the folder that it was last built from.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub contexts: BTreeMap<String, String>,
}

impl Releases {
    pub(crate) const NONE: Self = Self {
        list: Vec::new(),
        kept: Vec::new(),
        undone: BTreeMap::new(),
        contexts: BTreeMap::new(),
    };

    pub fn kept_of(&self, group: &GroupId, revision: RevisionDigest) -> Option<&Kept> {
        self.kept.iter().map(Arc::as_ref).find(|it| it.group == *group && it.revision == revision)
    }

    /// The revision that a person rolled `group` back from, if that was its last release.
    pub fn rolled_back_from(&self, group: &GroupId) -> Option<RevisionDigest> {
        let last = self.list.iter().rev().find(|release| release.groups.contains_key(group))?;
        last.groups.get(group)?.from.filter(|_| last.kind == Kind::Rollback)
    }

    /// True if a person rolled `group` back, and neither it nor `job` has had a release since.
    #[doc(hidden)]
    pub fn went_back_without(&self, group: &GroupId, job: &GroupId) -> bool {
        let mut latest = self.list.iter().rev();
        let last = latest.find(|it| it.groups.contains_key(group) || it.groups.contains_key(job));
        last.is_some_and(|it| it.kind == Kind::Rollback && !it.groups.contains_key(job))
    }

    /// The number of the last deploy up to release `until` that gave `group` this revision.
    pub fn number_of(&self, group: &GroupId, revision: RevisionDigest, until: u64) -> Option<u64> {
        let earlier = self.list.iter().rev().filter(|release| release.number <= until);
        let mut deploys = earlier.filter(|release| release.kind == Kind::Deploy);
        let found = deploys.find(|it| it.groups.get(group).is_some_and(|step| step.to == revision));
        found.map(|release| release.number)
    }
}

#[doc(hidden)]
impl ClusterShape {
    /// The kept revisions that a rollback can return to. It does not move a group to another
    /// provider, and does not start a run that is down.
    pub fn restorable(&self) -> impl Iterator<Item = &Kept> {
        let origin = self.origin();
        origin.releases.kept.iter().map(Arc::as_ref).filter(|kept| {
            let group = self.group(&kept.group).filter(|_| !origin.down);
            group.is_some_and(|group| group.spec.provider == kept.spec.provider)
        })
    }
}

/// A replaced revision, with everything that a rollback restores.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Kept {
    pub group: GroupId,
    pub revision: RevisionDigest,
    pub spec: Arc<NodeSpec>,
    #[serde(default, skip_serializing_if = "Probes::is_empty")]
    pub probes: Probes,
    #[serde(default, skip_serializing_if = "Hooks::is_empty")]
    pub hooks: Hooks,
}

/// One confirmed change that gave groups other revisions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Release {
    pub number: u64,
    pub at: Timestamp,
    pub author: Redacted,
    pub kind: Kind,
    #[serde(default, skip_serializing_if = "is_default")]
    pub commit: Option<Redacted>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub message: Option<Redacted>,
    pub groups: BTreeMap<GroupId, Step>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    Deploy,
    /// A person went back.
    Rollback,
    /// The driver undid an update that failed.
    AutomaticRollback,
}

/// The change of one group in a release.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Step {
    /// `None` for a new group.
    #[serde(default, skip_serializing_if = "is_default")]
    pub from: Option<RevisionDigest>,
    pub to: RevisionDigest,
    /// The keys of the file that differ.
    #[serde(default, skip_serializing_if = "is_default")]
    pub keys: Vec<String>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub files: Option<FileCounts>,
    /// `None` while no later release has changed the group.
    #[serde(default, skip_serializing_if = "is_default")]
    pub end: Option<End>,
}

/// How a later release ended a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum End {
    /// It had been rolled out.
    Replaced,
    /// Its update was still in progress.
    Unfinished,
    /// It was held, or the driver rolled it back.
    Failed,
    /// A person rolled it back.
    Undone,
}

/// The difference between two snapshots.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileCounts {
    pub added: usize,
    pub changed: usize,
    pub removed: usize,
}

impl fmt::Display for FileCounts {
    /// For example, `2 files changed, 1 added`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let all = [(self.changed, "changed"), (self.added, "added"), (self.removed, "removed")];
        let mut parts = all.into_iter().filter(|(count, _)| *count > 0);
        let (count, what) = parts.next().unwrap_or((0, "changed"));
        write!(f, "{count} {} {what}", if count == 1 { "file" } else { "files" })?;
        parts.try_for_each(|(count, what)| write!(f, ", {count} {what}"))
    }
}

/// The facts about a release that only the command which makes it knows.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ReleaseNote {
    pub message: Option<String>,
    pub commit: Option<String>,
    /// How each group's snapshot differs from its live one.
    pub files: BTreeMap<GroupId, FileCounts>,
    /// Entries for [`Releases::contexts`].
    pub contexts: BTreeMap<String, String>,
}

impl ReleaseNote {
    pub(crate) const NONE: Self =
        Self { message: None, commit: None, files: BTreeMap::new(), contexts: BTreeMap::new() };
}
