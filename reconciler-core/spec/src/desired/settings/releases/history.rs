//! The releases of a run, as the journal stores them with its shape.
#![allow(missing_docs, reason = "internal")]

use alloc::{
    collections::BTreeMap,
    string::{String, ToString as _},
    sync::Arc,
    vec::Vec,
};
use core::fmt;

use serde::{Deserialize, Serialize};

use super::{
    application::{Earlier, Pending},
    values::{BootEdit, Values, ValuesInUse},
};
use crate::{
    desired::{ClusterShape, Hooks, NodeSpec, Probes, RunNodeGroupSpec, compact_serde::is_default},
    id::{GroupId, ProviderName, RevisionDigest},
    redact::Redacted,
    time::Timestamp,
};

/// The number of deploys that a rollback can undo.
pub const KEPT: usize = 5;

/// The history of a run's releases. Clones share it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Releases {
    /// In the order in which they took effect. A rollback can overtake a release that is preparing.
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
    /// The confirmed release whose machines are being prepared. No group has its revisions yet.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub preparing: Option<Arc<Release>>,
    /// The last releases that ended during their preparation.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub abandoned: Vec<Arc<Abandoned>>,
    /// The removed groups whose nodes still serve.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub retiring: BTreeMap<GroupId, Retiring>,
    #[serde(skip_serializing_if = "is_default")]
    pub values: ValuesInUse,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pending: Option<Arc<Pending>>,
    /// The shapes that `atomic`, `strict` or `judge_for` may restore, oldest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub earlier: Vec<Arc<Earlier>>,
}

impl Releases {
    pub(crate) const NONE: Self = Self {
        list: Vec::new(),
        kept: Vec::new(),
        undone: BTreeMap::new(),
        contexts: BTreeMap::new(),
        preparing: None,
        abandoned: Vec::new(),
        retiring: BTreeMap::new(),
        values: ValuesInUse::NONE,
        pending: None,
        earlier: Vec::new(),
    };

    /// The shape that returns if the open atomic release fails.
    pub fn baseline(&self) -> Option<&Arc<Earlier>> {
        if self.pending.as_ref()?.is_atomic { self.earlier.last() } else { None }
    }

    /// True if the pending part of a release waits for `group`.
    pub fn awaits(&self, group: &GroupId) -> bool {
        self.pending.as_ref().is_some_and(|pending| pending.awaited.contains(group))
    }

    /// The highest number so far, or zero.
    pub fn last_number(&self) -> u64 {
        let abandoned = self.abandoned.iter().map(|abandoned| &abandoned.release);
        let all = self.list.iter().chain(&self.preparing).chain(abandoned);
        all.map(|release| release.number).max().unwrap_or(0)
    }

    /// The last release, if it is preparing or has ended there.
    pub fn unapplied(&self) -> Option<&Release> {
        let abandoned = self.abandoned.last().map(|abandoned| &*abandoned.release);
        self.preparing
            .as_deref()
            .or(abandoned)
            .filter(|release| release.number == self.last_number())
    }

    /// Splits the list behind release `number`. If that is not listed, all releases are earlier.
    pub fn split_after(&self, number: u64) -> (&[Arc<Release>], &[Arc<Release>]) {
        let later = self.list.iter().rev().position(|release| release.number == number);
        self.list.split_at(self.list.len().saturating_sub(later.unwrap_or(0)))
    }

    /// The last release that changed `group`, with that change.
    pub fn last_of(&self, group: &GroupId) -> Option<(&Release, &Step)> {
        self.list.iter().rev().find_map(|release| Some((&**release, release.groups.get(group)?)))
    }

    /// The last revision of `group` that was rolled out whole, apart from its present one.
    pub fn last_whole(&self, group: &GroupId) -> Option<RevisionDigest> {
        let mut earliest = None;
        for release in self.list.iter().rev() {
            let Some(step) = release.groups.get(group) else { continue };
            let was_restored = release.kind != Kind::Deploy && step.end.is_some();
            if step.end == Some(End::Replaced) || was_restored {
                return Some(step.to);
            }
            earliest = Some(step.from?);
        }
        earliest
    }

    pub fn kept_of(&self, group: &GroupId, revision: RevisionDigest) -> Option<&Kept> {
        self.kept.iter().map(Arc::as_ref).find(|it| it.group == *group && it.revision == revision)
    }

    /// The revision that a person rolled `group` back from, if that was its last release.
    pub fn rolled_back_from(&self, group: &GroupId) -> Option<RevisionDigest> {
        let last = self.list.iter().rev().find(|release| release.groups.contains_key(group))?;
        last.groups.get(group)?.from.filter(|_| last.kind == Kind::Rollback)
    }

    /// True if the last release of `group` is a rollback, by a person or by the driver.
    pub fn goes_back(&self, group: &GroupId) -> bool {
        self.last_of(group).is_some_and(|(release, _)| release.kind != Kind::Deploy)
    }

    /// True if `group` was rolled back, and neither it nor `job` has had a release since.
    #[doc(hidden)]
    pub fn went_back_without(&self, group: &GroupId, job: &GroupId) -> bool {
        let mut latest = self.list.iter().rev().filter(|release| release.refresh.is_none());
        let last = latest
            .find(|release| release.groups.contains_key(group) || release.groups.contains_key(job));
        last.is_some_and(|release| {
            release.end.is_some()
                || (release.kind != Kind::Deploy && !release.groups.contains_key(job))
        })
    }

    /// True while the values that came with `step` have yet to prove themselves.
    pub fn is_on_trial(&self, step: &Step) -> bool {
        step.end.is_none() && self.values.on_trial.contains_key(&step.to)
    }

    /// `revision` as it was deployed. A rollback may have given it newer variables since.
    pub fn deployed_revision(&self, group: &GroupId, revision: RevisionDigest) -> RevisionDigest {
        let mut steps = self.list.iter().rev().filter_map(|release| release.groups.get(group));
        steps.find(|step| step.to == revision).and_then(|step| step.restores).unwrap_or(revision)
    }

    /// The number of the last deploy up to release `until` that gave `group` this revision.
    pub fn number_of(&self, group: &GroupId, revision: RevisionDigest, until: u64) -> Option<u64> {
        let revision = self.deployed_revision(group, revision);
        let earlier = self.split_after(until).0.iter().rev();
        let mut deploys = earlier.filter(|release| release.kind == Kind::Deploy);
        let found = deploys.find(|it| it.groups.get(group).is_some_and(|step| step.to == revision));
        found.map(|release| release.number)
    }
}

#[doc(hidden)]
impl ClusterShape {
    /// True if a rollback may restore the whole shape from before a finished release.
    pub fn keeps_earlier_shapes(&self) -> bool {
        let mut settings = self.groups().filter_map(|group| self.settings(&group.group));
        self.run_settings().strict || settings.any(|own| own.judge_for.is_some())
    }

    /// The specs whose code and secrets the run may still need.
    pub fn needed_specs(&self) -> impl Iterator<Item = &Arc<NodeSpec>> {
        let releases = &self.origin().releases;
        let retiring = releases.retiring.values().map(|retiring| &retiring.group);
        let earlier = releases.earlier.iter().flat_map(|earlier| earlier.shape.groups());
        let groups = self.groups().chain(retiring).chain(earlier).map(|group| &group.spec);
        groups.chain(releases.kept.iter().map(|kept| &kept.spec))
    }

    /// The variables that tell the nodes of `revision` their run, their release and its commit.
    pub fn release_variables(
        &self,
        group: &GroupId,
        revision: RevisionDigest,
    ) -> Vec<(&'static str, String)> {
        let releases = &self.origin().releases;
        let mut variables = Vec::from([("LEVELHEAD_RUN_NAME", self.run.to_string())]);
        let Some(number) = releases.number_of(group, revision, u64::MAX) else { return variables };
        variables.push(("LEVELHEAD_RELEASE", number.to_string()));
        // A restart has the code of the revision that it has replaced.
        let mut wanted = Some(releases.deployed_revision(group, revision));
        for release in releases.list.iter().rev().filter(|release| release.kind == Kind::Deploy) {
            let Some(step) = release.groups.get(group).filter(|step| Some(step.to) == wanted)
            else {
                continue;
            };
            if release.is_plain_deploy() {
                variables.extend(
                    release.commit.iter().map(|commit| ("LEVELHEAD_COMMIT", commit.to_string())),
                );
                break;
            }
            wanted = step.from.map(|from| releases.deployed_revision(group, from));
        }
        variables
    }

    /// The removed `group`, while its nodes wait for their successor.
    pub fn retiring(&self, group: &GroupId) -> Option<&Retiring> {
        let retiring = self.origin().releases.retiring.get(group)?;
        let is_awaited = self.group(&retiring.successor)?.count_on() > 0;
        (is_awaited && self.group(group).is_none()).then_some(retiring)
    }

    /// `group`, and the removed groups whose nodes still get its traffic.
    pub fn groups_behind(&self, group: &GroupId) -> Vec<GroupId> {
        let retiring = self.origin().releases.retiring.iter();
        let former = retiring.filter(|(_, old)| old.has_traffic && old.successor == *group);
        former.map(|(name, _)| name).chain([group]).cloned().collect()
    }

    /// True until a first plan has taken effect. A release may have been prepared already.
    pub fn is_blank(&self) -> bool {
        self.generation.get() == 0
    }

    /// The kept revisions that a rollback can return to. It does not move a group to another
    /// provider, and does not start a run that is down.
    pub fn restorable(&self) -> impl Iterator<Item = &Kept> {
        let origin = self.origin();
        origin.releases.kept.iter().map(Arc::as_ref).filter(|kept| {
            let group = self.group(&kept.group).filter(|_| !origin.down);
            !kept.spec.is_unbuilt()
                && group.is_some_and(|group| group.spec.provider == kept.spec.provider)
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

/// One confirmed change that gave groups other revisions or, with `strict`, changed the application.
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
    /// The time of `commit`, in seconds since 1970.
    #[serde(default, skip_serializing_if = "is_default")]
    pub committed_at: Option<u64>,
    /// The result that 0.1.3 has stored. A driver takes it into the run's record.
    #[serde(default, rename = "result", skip_serializing_if = "is_default")]
    pub old_result: Option<Outcome>,
    /// While it is preparing, or has ended there: the provider that has the output of each group's setup.
    #[serde(default, skip_serializing_if = "is_default")]
    pub setups: BTreeMap<GroupId, ProviderName>,
    /// The groups that a rollback has removed, each with the provider that has its output.
    #[serde(default, skip_serializing_if = "is_default")]
    pub removed: BTreeMap<GroupId, ProviderName>,
    /// The first parent of `commit`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub parent: Option<String>,
    /// Set if it has only replaced nodes, with the code that they had.
    #[serde(default, skip_serializing_if = "is_default")]
    pub refresh: Option<Refresh>,
    /// True if it has changed the list of groups, a route or a schedule, and a rollback undoes that.
    #[serde(default, skip_serializing_if = "is_default")]
    pub reshapes: bool,
    /// The groups that were ready, and are restarted to find its new nodes. It needs them ready again.
    #[serde(default, skip_serializing_if = "is_default")]
    pub callers: Vec<GroupId>,
    /// Those behind a service that were not ready. It needs them too, but they cannot roll it back.
    #[serde(default, skip_serializing_if = "is_default")]
    pub unready_callers: Vec<GroupId>,
    /// Set once the whole shape from before it was restored.
    #[serde(default, skip_serializing_if = "is_default")]
    pub end: Option<End>,
}

impl Release {
    /// False for a rollback, a restart and a change of variables.
    pub fn is_plain_deploy(&self) -> bool {
        self.kind == Kind::Deploy && self.refresh.is_none()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Refresh {
    Restart,
    Variables,
}

/// From the least to the most remarkable. Released clients know only these values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    Deployed,
    /// Another release began before it was rolled out.
    Superseded,
    RolledBack,
    InProgress,
    Paused,
    Held,
    Failed,
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Deployed => "deployed",
            Self::Superseded => "superseded",
            Self::RolledBack => "rolled back",
            Self::InProgress => "in progress",
            Self::Paused => "paused",
            Self::Held => "held",
            Self::Failed => "failed",
        })
    }
}

/// A release that changed no group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Abandoned {
    pub release: Arc<Release>,
    /// `None` if it was cancelled.
    #[serde(default, skip_serializing_if = "is_default")]
    pub failure: Option<Redacted>,
}

/// A group that a release has replaced by one with another name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retiring {
    pub group: Arc<RunNodeGroupSpec>,
    pub successor: GroupId,
    /// True if the successor has taken over one of its services.
    pub has_traffic: bool,
    /// True if it stays until the successor is ready. Otherwise it makes room after the migration.
    pub overlaps: bool,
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
    /// The change of `env set` or `env unset`. It is dropped if that does not succeed.
    #[serde(default, skip_serializing_if = "is_default")]
    pub variables: Option<BootEdit>,
    /// For a rollback that has kept such changes: the revision without them.
    #[serde(default, skip_serializing_if = "is_default")]
    pub restores: Option<RevisionDigest>,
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
    pub committed_at: Option<u64>,
    /// The short hashes of `commit` and of its latest ancestors.
    pub ancestors: Vec<String>,
    /// The last release that the person can have known of. A later one with a newer commit stays.
    pub known_release: Option<u64>,
    /// True if the person overrules `strict`.
    #[serde(skip_serializing_if = "is_default")]
    pub is_forced: bool,
    pub values: Values,
}

impl ReleaseNote {
    pub(crate) const NONE: Self = Self {
        message: None,
        commit: None,
        files: BTreeMap::new(),
        contexts: BTreeMap::new(),
        committed_at: None,
        ancestors: Vec::new(),
        known_release: None,
        is_forced: false,
        values: Values::NONE,
    };
}
