//! The config file that a shape was last applied from, and which reloads of it can destroy
//! something.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    string::String,
    vec::Vec,
};

use serde::{Deserialize, Serialize};

use super::releases::{ReleaseNote, Releases};
use crate::{
    desired::{
        ClusterShape, DefaultsByProvider, DeferredFile, Migrations, RunNodeGroupSpec, SecretRef,
        compact_serde,
    },
    hazard::Finding,
    id::{Generation, GroupId, LogicalNodeId, ProviderName, RevisionDigest},
};

/// The Pods of one revision and round of restarts, which call a service outside their cluster.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutsideCaller {
    pub revision: RevisionDigest,
    pub round: u32,
    pub service: crate::id::ResourceName,
}

/// Where a run's shape was last applied from. It is journaled with the shape, and is not part of
/// the shape's content.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Origin {
    /// The absolute path of the file, with links unresolved.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// The other paths from which the run's data was used, in the order of their first use.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub earlier_paths: Vec<String>,
    /// Set while `dev` applies the file in place of the driver: the groups that it has started.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub started_by_dev: Option<BTreeSet<GroupId>>,
    /// The counts of the groups that `dev` took down, or that a rollback removed. The logs of those slots stay until the next change.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub kept_logs: BTreeMap<GroupId, u32>,
    /// A digest of the shape that the file declared. Comments and formatting do not change it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub declared: Option<String>,
    /// True from `down` until a file or a count is applied again.
    #[serde(skip_serializing_if = "compact_serde::is_default")]
    pub down: bool,
    /// True if the file declares no UUID, so that the run is found by its name and `path`.
    #[serde(skip_serializing_if = "compact_serde::is_default")]
    pub found_by_path: bool,
    /// The overlays, env files and variables with which the file was loaded.
    #[serde(skip_serializing_if = "compact_serde::is_default")]
    pub inputs: AppliedInputs,
    /// What the file declared for each group. Empty after `down`, and for a version 1 file that
    /// needs none of it.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub groups: BTreeMap<GroupId, DeclaredGroup>,
    /// The providers that are clusters, which have their own copies of the probes and the services.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub clusters: BTreeSet<ProviderName>,
    /// The groups that `migrate` has moved to another provider.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub migrations: Migrations,
    /// Newer content of the file, which waits for a maintenance window.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deferred: Option<DeferredFile>,
    /// The values of each group that would change with its provider.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub defaults: BTreeMap<GroupId, DefaultsByProvider>,
    #[doc(hidden)]
    #[serde(skip_serializing_if = "compact_serde::is_default")]
    pub releases: Releases,
    #[doc(hidden)]
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub job_runs: BTreeMap<GroupId, super::job::JobRun>,
    /// The services that gateways served before they moved to a cluster.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub kept_gateways: BTreeSet<crate::id::ResourceName>,
    /// For each group, the last Pods that were started with an address on the driver's machine.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub outside_callers: BTreeMap<GroupId, OutsideCaller>,
    /// The last requested generation, and the last of those after it that do not supersede it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) aside: Option<(Generation, Generation)>,
    /// The latest decisions of `autoscale`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) scalings: Vec<super::autoscale::Scaling>,
    /// How to apply a file. It travels with the file's shape, and is not journaled.
    #[serde(skip_serializing_if = "compact_serde::is_default")]
    pub options: ApplyOptions,
}

/// The inputs of a config file besides its text. They contain no credentials.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct AppliedInputs {
    /// The absolute paths given with `--overlay`.
    pub overlays: Vec<String>,
    /// The absolute paths given with `--env-file`.
    pub env_files: Vec<String>,
    /// The variables that were taken from the environment.
    pub variables: BTreeMap<String, String>,
    /// The values that were taken from env files. The journal stores them in a file of their own.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub env_file_values: BTreeSet<String>,
}

/// A group as its file declared it, before any live edit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct DeclaredGroup {
    /// The declared count.
    pub count: u32,
    /// True for `power = "off"`.
    pub off: bool,
    /// True if a tag that names another image is planned as an update.
    pub follows_image: bool,
    /// True if the group has no surge, but a rolling restart may give it one.
    pub may_surge: bool,
    /// How closely an update watches the group's new nodes.
    #[serde(skip_serializing_if = "compact_serde::is_default")]
    pub watch: UpdateWatch,
}

/// How closely an update watches its new nodes, besides their probes and `observation`.
///
/// It follows from the version of the file, so it is in no digest and no plan hash.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum UpdateWatch {
    /// A node that was ready once no longer fails the update.
    #[default]
    Ready,
    /// A node that crashes before it is stable fails the update.
    Stable,
    /// The same, and the first new node must survive five seconds before another one is stopped.
    FirstNode,
}

/// Choices that affect one application of a file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "the options are independent")]
pub struct ApplyOptions {
    /// Keeps the live counts and stops whose declared values have not changed.
    pub merge: bool,
    /// Allows a file without overlays or env files to follow one that had them.
    pub reset_inputs: bool,
    /// The old and the new image id of each group whose tag has moved. The driver fills this in.
    #[serde(skip)]
    pub moved_images: BTreeMap<GroupId, (String, String)>,
    /// By slot and revision, the secrets that a node has with another value. The driver fills this in.
    #[doc(hidden)]
    #[serde(skip)]
    pub changed_secrets: BTreeMap<(LogicalNodeId, RevisionDigest), BTreeSet<SecretRef>>,
    /// True if no person asked for a deploy, so that the groups keep the code that they have.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "compact_serde::is_default")]
    pub keeps_release: bool,
    /// True if the plan takes over the run's own nodes that the journal does not know.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "compact_serde::is_default")]
    pub adopts: bool,
    /// True if changed jobs go on from their checkpoints.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "compact_serde::is_default")]
    pub resumes: bool,
    /// True if the completed trials of changed jobs do not run again.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "compact_serde::is_default")]
    pub keeps_finished: bool,
    /// True if every automatic certificate is ordered again.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "compact_serde::is_default")]
    pub renews_certificates: bool,
    #[doc(hidden)]
    #[serde(skip_serializing_if = "compact_serde::is_default")]
    pub release: ReleaseNote,
    /// The hazards in the file's text. They refuse a deploy that they would harm.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<Finding>,
    /// Set if the file is sent only for its images. The run keeps its groups and stops, and gets these counts.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scales: Option<BTreeMap<GroupId, u32>>,
}

impl Origin {
    pub(crate) const NONE: Self = Self {
        path: None,
        earlier_paths: Vec::new(),
        started_by_dev: None,
        kept_logs: BTreeMap::new(),
        declared: None,
        down: false,
        found_by_path: false,
        inputs: AppliedInputs {
            overlays: Vec::new(),
            env_files: Vec::new(),
            variables: BTreeMap::new(),
            env_file_values: BTreeSet::new(),
        },
        groups: BTreeMap::new(),
        migrations: BTreeMap::new(),
        deferred: None,
        aside: None,
        scalings: Vec::new(),
        defaults: BTreeMap::new(),
        clusters: BTreeSet::new(),
        releases: Releases::NONE,
        job_runs: BTreeMap::new(),
        kept_gateways: BTreeSet::new(),
        outside_callers: BTreeMap::new(),
        options: ApplyOptions {
            merge: false,
            reset_inputs: false,
            moved_images: BTreeMap::new(),
            changed_secrets: BTreeMap::new(),
            keeps_release: false,
            adopts: false,
            resumes: false,
            keeps_finished: false,
            renews_certificates: false,
            release: ReleaseNote::NONE,
            findings: Vec::new(),
            scales: None,
        },
    };

    /// The slots of [`Self::kept_logs`].
    #[doc(hidden)]
    pub fn slots_with_kept_logs(&self) -> impl Iterator<Item = LogicalNodeId> {
        self.kept_logs.iter().flat_map(|(group, count)| {
            (0..*count).map(|index| LogicalNodeId::new(group.clone(), index))
        })
    }

    /// True if the file allows a rolling restart of `group` to add a surge.
    pub fn may_surge(&self, group: &GroupId) -> bool {
        self.groups.get(group).is_some_and(|declared| declared.may_surge)
    }

    /// True if the file asks for a moved image tag of `group` to be planned as an update.
    pub fn follows_image(&self, group: &GroupId) -> bool {
        self.groups.get(group).is_some_and(|declared| declared.follows_image)
    }
}

impl ClusterShape {
    /// True if going from this shape to `next` would remove, replace or stop a node, change what its
    /// exit means, or remove or change a resource.
    pub fn is_disrupted_by(&self, next: &Self) -> bool {
        let keeps = |old: &RunNodeGroupSpec, new: &RunNodeGroupSpec| {
            new.count >= old.count
                && new.revision == old.revision
                && new.policy.kind == old.policy.kind
                && new.power.off_count(old.count) <= old.power.off_count(old.count)
        };
        let mut with_nodes = self.groups().filter(|old| old.count > 0);
        let mut resources = self.resources().iter().filter(|_| !self.origin().down);
        with_nodes.any(|old| next.group(&old.group).is_none_or(|new| !keeps(old, new)))
            || resources.any(|(id, old)| next.resources().get(id) != Some(old))
    }
}
