//! A declared group, and the spec of its nodes.
//!
//! `NodeSpec` is hashed into the revision, so changing it replaces the nodes. Changing the
//! [`Policy`](super::Policy) never does.

use alloc::{
    collections::BTreeMap,
    string::{String, ToString},
    sync::Arc,
    vec::Vec,
};

use serde::{Deserialize, Serialize};

use super::{DesiredRunState, Policy, SecretRef, revision};
use crate::{
    canonical::Canon,
    id::{
        AttemptId, AttemptOrdinal, Generation, GroupId, LogicalNodeId, ProviderName,
        RevisionDigest, Uuid,
    },
    time::Millis,
};

/// The resources that a node needs. A provider rejects what it cannot supply.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DesiredNodeShape {
    /// The image to run, on providers that have images.
    pub image: Option<String>,
    /// CPUs, in thousandths.
    pub cpu_millis: Option<u32>,
    /// Memory in mebibytes.
    pub memory_mib: Option<u32>,
    /// Disk in gibibytes.
    pub disk_gib: Option<u32>,
    /// The number of GPUs.
    pub gpus: Option<u32>,
    /// Arbitrary labels that are passed to the provider.
    pub labels: BTreeMap<String, String>,
}

/// A command that must succeed on the node before its workload starts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VerifyCommand {
    /// Program and arguments; no shell is involved.
    pub argv: Vec<String>,
    /// The time limit of the command.
    pub timeout: Millis,
}

/// How a node's workload is started.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BootSpec {
    /// Program and arguments of the workload; no shell is involved.
    pub command: Vec<String>,
    /// Environment variables in addition to the few that every node gets.
    pub env: BTreeMap<String, String>,
    /// Secret environment variables, each with its source. They are read again at every start.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub secret_env: BTreeMap<String, SecretRef>,
    /// The working directory. The default is the lease's directory.
    pub workdir: Option<String>,
    /// The names of the ports that the workload listens on. The provider allocates them.
    pub ports: Vec<String>,
    /// Commands that must succeed before the workload starts, in order.
    pub verify: Vec<VerifyCommand>,
}

impl BootSpec {
    /// The texts in which every placeholder is filled: the command, the values of the environment
    /// and the verify commands.
    #[doc(hidden)]
    pub fn texts(&self) -> impl Iterator<Item = &String> {
        let verify = self.verify.iter().flat_map(|command| &command.argv);
        self.command.iter().chain(self.env.values()).chain(verify)
    }

    /// True if the command, the environment, a verify command or the working directory uses
    /// `{data}`, the slot's data directory.
    pub fn uses_data(&self) -> bool {
        self.texts().chain(&self.workdir).any(|text| Self::names_data(text))
    }

    /// True if `text` has the placeholder `{data}`. The shell's `${data}` and the escaped
    /// `{{data}}` are plain text.
    #[doc(hidden)]
    pub fn names_data(text: &str) -> bool {
        let mut pieces = text.split("{data}");
        let mut before = pieces.next().unwrap_or_default();
        pieces.any(|after| {
            let before = core::mem::replace(&mut before, after);
            let is_escaped = before.ends_with('{') && after.starts_with('}');
            !is_escaped && !before.ends_with('$')
        })
    }
}

/// When a node counts as joined.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum JoinMode {
    /// As soon as its workload has run for the settle time.
    #[default]
    None,
    /// As soon as its startup probe passes, or at once if it has none. The settle time is ignored.
    Probe,
    /// As soon as its agent reports the workload running, and it has run for the settle time.
    Agent,
}

/// The definition of a group's nodes. Changing it replaces them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeSpec {
    /// The node's role, for display and labels.
    pub role: String,
    /// The provider that creates the lease.
    pub provider: ProviderName,
    /// The resources that the node needs.
    pub shape: DesiredNodeShape,
    /// How the workload is started.
    pub boot: BootSpec,
    /// When the node counts as joined.
    pub join: JoinMode,
}

impl NodeSpec {
    /// True if it names `{data}`, or a volume or a path of its host that it may write to.
    #[doc(hidden)]
    pub fn declares_data(&self) -> bool {
        let container = self.container();
        self.boot.uses_data()
            || container.has_data_mount()
            || container.has_writable_bind()
            || self.volume_mounts().iter().any(|mount| !mount.read_only)
    }

    /// The spec as a canonical value, from which the revision is computed.
    pub fn canon(&self) -> Canon {
        Canon::object([
            ("revision-version", Canon::num(revision::VERSION.into())),
            ("role", Canon::text(&self.role)),
            ("provider", Canon::text(self.provider.as_str())),
            ("shape", self.shape.canon()),
            ("boot", self.boot.canon()),
            (
                "join",
                Canon::text(match self.join {
                    JoinMode::None => "none",
                    JoinMode::Probe => "probe",
                    JoinMode::Agent => "agent",
                }),
            ),
        ])
    }

    /// The digest of the spec. A node with another digest must be replaced.
    pub fn revision(&self) -> RevisionDigest {
        RevisionDigest::of(self.canon().write().as_bytes())
    }
}

impl DesiredNodeShape {
    fn canon(&self) -> Canon {
        let number = |n: Option<u32>| n.map_or(Canon::Null, |n| Canon::num(n.into()));
        Canon::object([
            ("image", self.image.as_deref().map_or(Canon::Null, Canon::text)),
            ("cpu-millis", number(self.cpu_millis)),
            ("memory-mib", number(self.memory_mib)),
            ("disk-gib", number(self.disk_gib)),
            ("gpus", number(self.gpus)),
            ("labels", Canon::text_map(&self.labels)),
        ])
    }
}

impl BootSpec {
    fn canon(&self) -> Canon {
        let verify = self.verify.iter().map(|v| {
            Canon::object([
                ("argv", Canon::list(v.argv.iter().map(|a| Canon::text(a)))),
                ("timeout-ms", Canon::num(v.timeout.get())),
            ])
        });
        let secrets = self.secret_env.iter();
        let secrets = secrets.map(|(name, from)| (name.as_str(), Canon::text(&from.to_string())));
        // Omitted when empty, so that specs from before secrets existed keep their digest.
        let secrets = (!self.secret_env.is_empty()).then(|| ("secret-env", Canon::object(secrets)));
        let parts = [
            ("command", Canon::list(self.command.iter().map(|a| Canon::text(a)))),
            ("env", Canon::text_map(&self.env)),
            ("workdir", self.workdir.as_deref().map_or(Canon::Null, Canon::text)),
            ("ports", Canon::list(self.ports.iter().map(|p| Canon::text(p)))),
            ("verify", Canon::list(verify)),
        ];
        Canon::object(parts.into_iter().chain(secrets))
    }
}

/// A declared group of identical nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunNodeGroupSpec {
    /// The group's name.
    pub group: GroupId,
    /// The desired number of nodes.
    pub count: u32,
    /// The definition of each node.
    pub spec: Arc<NodeSpec>,
    /// How the nodes are managed.
    pub policy: Arc<Policy>,
    /// The digest of `spec`, computed once.
    pub revision: RevisionDigest,
    /// Which workloads operators have stopped or asked to restart.
    #[serde(default, skip_serializing_if = "DesiredRunState::is_plain")]
    pub power: DesiredRunState,
}

impl RunNodeGroupSpec {
    /// Creates a group whose workloads should all run, and computes its revision.
    pub fn new(group: GroupId, count: u32, spec: NodeSpec, policy: Policy) -> Self {
        let revision = spec.revision();
        let (spec, policy) = (Arc::new(spec), Arc::new(policy));
        Self { group, count, spec, policy, revision, power: DesiredRunState::default() }
    }

    /// The group's name.
    pub const fn group_id(&self) -> &GroupId {
        &self.group
    }

    /// The role of its nodes.
    pub fn role(&self) -> &str {
        &self.spec.role
    }

    /// The provider of its nodes.
    pub fn provider(&self) -> &ProviderName {
        &self.spec.provider
    }

    /// The resources that each node needs.
    pub fn shape(&self) -> &DesiredNodeShape {
        &self.spec.shape
    }

    /// How each node's workload is started.
    pub fn boot(&self) -> &BootSpec {
        &self.spec.boot
    }

    /// When a node counts as joined.
    pub fn swarm_join(&self) -> JoinMode {
        self.spec.join
    }

    /// The number of nodes whose workload should run.
    pub fn count_on(&self) -> u32 {
        self.count.saturating_sub(self.power.off_count(self.count))
    }

    /// The spec of one attempt of `slot` in the run `run`.
    ///
    /// `born` is the generation in which the slot got its record.
    pub fn stamp(
        &self,
        run: Uuid,
        slot: LogicalNodeId,
        born: Generation,
        ordinal: AttemptOrdinal,
    ) -> LogicalNodeSpec {
        let attempt = AttemptId::derive(run, &slot, born, ordinal);
        LogicalNodeSpec {
            round: self.power.round(slot.index),
            slot,
            attempt,
            born,
            spec: Arc::clone(&self.spec),
            policy: Arc::clone(&self.policy),
            revision: self.revision,
        }
    }

    /// Whether both declare the same. The digest is ignored, because its version may differ.
    pub(super) fn same_content(&self, other: &Self) -> bool {
        let Self { group, count, spec, policy, revision: _, power } = self;
        *group == other.group
            && *power == other.power
            && *count == other.count
            && *spec == other.spec
            && *policy == other.policy
    }

    /// Returns the group with its digest recomputed, since digests of different versions cannot be
    /// compared.
    pub(super) fn redigested(&self) -> Self {
        Self { revision: self.spec.revision_or(self.revision), ..self.clone() }
    }
}

/// The spec of one attempt of one slot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogicalNodeSpec {
    /// The slot.
    pub slot: LogicalNodeId,
    /// The attempt that implements the spec.
    pub attempt: AttemptId,
    /// The generation in which the slot got its record.
    #[serde(default)]
    pub born: Generation,
    /// The definition of the node.
    pub spec: Arc<NodeSpec>,
    /// How the node is managed.
    pub policy: Arc<Policy>,
    /// The digest of `spec`.
    pub revision: RevisionDigest,
    /// The number of restarts that have been requested for the slot.
    #[serde(default)]
    pub round: u32,
}

/// Expands a group into the specs of its nodes, in index order, each for its first attempt.
///
/// The attempt ids are derived from the UUID of the `run` and from `born`, the generation of the
/// shape that declares the group.
pub fn expand_node_group(
    group: &RunNodeGroupSpec,
    run: Uuid,
    born: Generation,
) -> Vec<LogicalNodeSpec> {
    let slots = (0..group.count).map(|index| LogicalNodeId::new(group.group.clone(), index));
    slots.map(|slot| group.stamp(run, slot, born, AttemptOrdinal::new(1))).collect()
}
