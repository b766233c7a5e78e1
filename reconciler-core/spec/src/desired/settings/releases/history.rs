//! The releases of a run. None is edited once it is listed; the run's record has their results.
//!
//! They travel with the live shape, and the journal stores them [apart from it](super::stored).
#![allow(missing_docs, reason = "internal")]

use alloc::{
    collections::{BTreeMap, BTreeSet},
    string::{String, ToString as _},
    sync::Arc,
    vec::Vec,
};
use core::fmt;

use serde::{Deserialize, Serialize};

use super::{
    application::Pending,
    old_form::{Earlier, Kept, OldRelease},
    values::{BootEdit, Values, ValuesInUse},
};
use crate::{
    desired::{ClusterShape, NodeSpec, Origin, RunNodeGroupSpec, compact_serde::is_default},
    hazard::Allowed,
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
    #[serde(rename = "applied", skip_serializing_if = "Vec::is_empty")]
    pub list: Vec<Arc<Release>>,
    /// The shapes that a rollback can restore, oldest first. The last release has the live shape.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub shapes: Vec<Arc<KeptShape>>,
    /// The groups that lost their nodes before their revision was rolled out, as at a `down`.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub cut_short: BTreeSet<GroupId>,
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
    /// Results from an earlier version, or for a store that keeps no record of the run. A driver
    /// takes them into that record.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub carried_results: Vec<(u64, Outcome)>,
    /// In the shape's row of a journal: the order of the releases, which have rows of their own.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) order: Vec<u64>,
    #[serde(rename = "list", skip_serializing_if = "Vec::is_empty")]
    pub(super) old_list: Vec<OldRelease>,
    #[serde(rename = "kept", skip_serializing_if = "Vec::is_empty")]
    pub(super) old_kept: Vec<Kept>,
    #[serde(rename = "earlier", skip_serializing_if = "Vec::is_empty")]
    pub(super) old_earlier: Vec<Earlier>,
}

impl Releases {
    pub(crate) const NONE: Self = Self {
        list: Vec::new(),
        shapes: Vec::new(),
        cut_short: BTreeSet::new(),
        undone: BTreeMap::new(),
        contexts: BTreeMap::new(),
        preparing: None,
        abandoned: Vec::new(),
        retiring: BTreeMap::new(),
        values: ValuesInUse::NONE,
        pending: None,
        carried_results: Vec::new(),
        order: Vec::new(),
        old_list: Vec::new(),
        old_kept: Vec::new(),
        old_earlier: Vec::new(),
    };

    pub fn get(&self, number: u64) -> Option<&Release> {
        self.list.iter().map(Arc::as_ref).find(|release| release.number == number)
    }

    /// The shape of release `number`, unless it was dropped or is the live one.
    pub fn shape(&self, number: u64) -> Option<&KeptShape> {
        self.shapes.iter().map(Arc::as_ref).find(|kept| kept.release == number)
    }

    /// The number of the release that took effect last, or zero.
    pub fn newest(&self) -> u64 {
        self.list.last().map_or(0, |release| release.number)
    }

    /// The name of release `number` for people: a rollback goes by the release that it has restored.
    pub fn known_as(&self, number: u64) -> Option<u64> {
        self.get(number).map(|release| release.restores.unwrap_or(number))
    }

    /// The shape that returns if the open atomic release fails.
    pub fn baseline(&self) -> Option<&KeptShape> {
        let pending = self.pending.as_ref().filter(|pending| pending.is_atomic)?;
        self.shape(pending.baseline)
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

    /// Splits the list behind release `number`, or behind the lower numbers if that is not listed.
    pub fn split_after(&self, number: u64) -> (&[Arc<Release>], &[Arc<Release>]) {
        let last = self.list.iter().rposition(|release| release.number == number);
        let last = last.or_else(|| self.list.iter().rposition(|release| release.number < number));
        self.list.split_at(last.map_or(0, |index| index.saturating_add(1)))
    }

    /// The last release that changed `group`, with that change.
    pub fn last_of(&self, group: &GroupId) -> Option<(&Release, &Step)> {
        self.list.iter().rev().find_map(|release| Some((&**release, release.groups.get(group)?)))
    }

    /// The change that `group` had last when release `number` took effect.
    pub fn step_at(&self, group: &GroupId, number: u64) -> Option<&Step> {
        self.split_after(number).0.iter().rev().find_map(|release| release.groups.get(group))
    }

    /// The deploy whose code `group` had in release `number`. Zero if that is too long ago.
    pub fn code_at(&self, group: &GroupId, number: u64) -> u64 {
        self.step_at(group, number).map_or(0, |step| step.code)
    }

    /// The deploy whose code `group` has now.
    pub fn code_of(&self, group: &GroupId) -> u64 {
        self.last_of(group).map_or(0, |(_, step)| step.code)
    }

    /// `group` as it last served before its present revision.
    pub fn last_served(&self, group: &GroupId) -> Option<&RunNodeGroupSpec> {
        let (_, step) = self.last_of(group)?;
        self.shape(step.parent?)?.shape.group(group).map(Arc::as_ref)
    }

    /// `group` as it was when it last had `revision`.
    pub fn kept_of(&self, group: &GroupId, revision: RevisionDigest) -> Option<&RunNodeGroupSpec> {
        let groups = self.shapes.iter().rev().filter_map(|kept| kept.shape.group(group));
        groups.map(Arc::as_ref).find(|kept| kept.revision == revision)
    }

    /// True if a rollback has restored the whole shape from before the deploy `release`.
    pub fn is_undone_whole(&self, release: &Release) -> bool {
        let (_, later) = self.split_after(release.number);
        release.is_plain_deploy() && later.iter().any(|later| later.base < release.number)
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
            self.is_undone_whole(release)
                || (release.kind != Kind::Deploy && !release.groups.contains_key(job))
        })
    }

    /// The number of the last deploy up to release `until` that gave `group` this revision.
    pub fn number_of(&self, group: &GroupId, revision: RevisionDigest, until: u64) -> Option<u64> {
        let step = self.step_to(group, revision, until)?;
        (step.brought_by > 0).then_some(step.brought_by)
    }

    pub(super) fn step_to(
        &self,
        group: &GroupId,
        revision: RevisionDigest,
        until: u64,
    ) -> Option<&Step> {
        let earlier = self.split_after(until).0.iter().rev();
        earlier.filter_map(|release| release.groups.get(group)).find(|step| step.to == revision)
    }
}

#[doc(hidden)]
impl ClusterShape {
    /// The specs whose code and secrets the run may still need.
    pub fn needed_specs(&self) -> impl Iterator<Item = &Arc<NodeSpec>> {
        let releases = &self.origin().releases;
        let retiring = releases.retiring.values().map(|retiring| &retiring.group);
        let kept = releases.shapes.iter().flat_map(|kept| kept.shape.groups());
        self.groups().chain(retiring).chain(kept).map(|group| &group.spec)
    }

    /// The variables that tell the nodes of `revision` their run, their release and its commit.
    pub fn release_variables(
        &self,
        group: &GroupId,
        revision: RevisionDigest,
    ) -> Vec<(&'static str, String)> {
        let releases = &self.origin().releases;
        let mut variables = Vec::from([("LEVELHEAD_RUN_NAME", self.run.to_string())]);
        if let Some(number) = releases.number_of(group, revision, u64::MAX) {
            variables.push(("LEVELHEAD_RELEASE", number.to_string()));
        }
        if let Some(step) = releases.step_to(group, revision, u64::MAX)
            && let Some(deploy) = releases.get(step.code)
            && let Some(commit) = &deploy.commit
        {
            variables.push(("LEVELHEAD_COMMIT", commit.to_string()));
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
    pub fn restorable(&self) -> impl Iterator<Item = &RunNodeGroupSpec> {
        let kept = self.origin().releases.shapes.iter().flat_map(|kept| kept.shape.groups());
        kept.map(Arc::as_ref).filter(|kept| self.can_return_to(kept))
    }

    /// True if `kept` is another revision of a live group, and one of [`Self::restorable`].
    pub fn can_return_to(&self, kept: &RunNodeGroupSpec) -> bool {
        let Some(group) = self.group(&kept.group) else { return false };
        !self.origin().down
            && !kept.spec.is_unbuilt()
            && group.revision != kept.revision
            && group.spec.provider == kept.spec.provider
    }
}

/// The whole shape of a release, without releases of its own.
///
/// It is taken when the next release takes effect, and so includes the changes that are no releases,
/// such as another count or probe.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptShape {
    /// Zero for a shape from before the first listed release.
    pub release: u64,
    pub shape: ClusterShape,
    /// True if the run was down and had no counts, or if an earlier version kept only the code.
    #[serde(default, skip_serializing_if = "is_default")]
    pub has_only_code: bool,
}

impl KeptShape {
    pub fn of(release: u64, live: &ClusterShape) -> Self {
        let mut origin = Origin::default();
        origin.groups.clone_from(&live.origin().groups);
        origin.defaults.clone_from(&live.origin().defaults);
        origin.inputs.env_file_values.clone_from(&live.origin().inputs.env_file_values);

        let shape = live.without_expiry().with_origin(origin).with_failed_updates([]);
        Self { release, shape, has_only_code: live.origin().down }
    }
}

/// One confirmed change that gave groups other revisions or changed the groups, routes or schedules.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Release {
    pub number: u64,
    /// The release that a rollback of this one restores. That skips those which never served.
    #[serde(default, rename = "previous", skip_serializing_if = "is_default")]
    pub parent: Option<u64>,
    /// For a rollback after which every group is as in one earlier release: that release.
    #[serde(default, skip_serializing_if = "is_default")]
    pub restores: Option<u64>,
    /// The deploy whose list of groups, routes and schedules it has.
    #[serde(default, skip_serializing_if = "is_default")]
    pub base: u64,
    /// The id of its variables on the driver's server.
    #[serde(default, skip_serializing_if = "is_default")]
    pub variables: Option<String>,
    pub at: Timestamp,
    pub author: Redacted,
    pub kind: Kind,
    #[serde(default, skip_serializing_if = "is_default")]
    pub commit: Option<Redacted>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub message: Option<Redacted>,
    #[serde(default)]
    pub groups: BTreeMap<GroupId, Step>,
    /// The time of `commit`, in seconds since 1970.
    #[serde(default, skip_serializing_if = "is_default")]
    pub committed_at: Option<u64>,
    /// While it is preparing, or has ended there: the provider that has the output of each group's setup.
    #[serde(default, skip_serializing_if = "is_default")]
    pub setups: BTreeMap<GroupId, ProviderName>,
    /// The groups that a rollback has removed, each with the provider that has its output.
    #[serde(default, skip_serializing_if = "is_default")]
    pub removed: BTreeMap<GroupId, ProviderName>,
    /// The first parent of `commit`.
    #[serde(default, rename = "parent", skip_serializing_if = "is_default")]
    pub parent_commit: Option<String>,
    /// Set if it has only replaced nodes, with the code that they had.
    #[serde(default, skip_serializing_if = "is_default")]
    pub refresh: Option<Refresh>,
    /// True if it has changed the list of groups, a route or a schedule, and a rollback undoes that.
    #[serde(default, skip_serializing_if = "is_default")]
    pub reshapes: bool,
    /// True if its groups stand or fall together. Versions before 0.2.0 did not record that.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_atomic: Option<bool>,
    /// The groups that were ready, and are restarted to find its new nodes. It needs them ready again.
    #[serde(default, skip_serializing_if = "is_default")]
    pub callers: Vec<GroupId>,
    /// Those behind a service that were not ready. It needs them too, but they cannot roll it back.
    #[serde(default, skip_serializing_if = "is_default")]
    pub unready_callers: Vec<GroupId>,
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

impl Outcome {
    /// The word for people, for a release of this `kind`.
    pub const fn text_for(self, kind: Kind) -> &'static str {
        match (self, kind) {
            (Self::Deployed, Kind::Deploy) => "deployed",
            (Self::Deployed, Kind::Rollback | Kind::AutomaticRollback) => "restored",
            (Self::Superseded, _) => "superseded",
            (Self::RolledBack, _) => "rolled back",
            (Self::InProgress, _) => "in progress",
            (Self::Paused, _) => "paused",
            (Self::Held, _) => "held",
            (Self::Failed, _) => "failed",
        }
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

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    #[default]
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
    /// The change of `env set` or `env unset`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub variables: Option<BootEdit>,
    /// For a deploy, the last release in which the group has served. `None` if it never has.
    #[serde(default, skip_serializing_if = "is_default")]
    pub parent: Option<u64>,
    /// The release that has brought the revision. For a rollback, that is an earlier one, or zero.
    #[serde(default)]
    pub brought_by: u64,
    /// The deploy that has brought the code, or zero. A restart and `env set` keep the code.
    #[serde(default)]
    pub code: u64,
}

impl Step {
    pub const fn new(from: Option<RevisionDigest>, to: RevisionDigest) -> Self {
        let keys = Vec::new();
        Self { from, to, keys, files: None, variables: None, parent: None, brought_by: 0, code: 0 }
    }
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
    /// The checks that the person overrides.
    #[serde(skip_serializing_if = "is_default")]
    pub allowed: Allowed,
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
        allowed: Allowed::NONE,
        values: Values::NONE,
    };
}
