//! One rented machine whose SSH address is known.

use std::{sync::Arc, time::Duration};

use executor_plugin::{NodeRef, Provider as _, ProviderEnv};
use reconciler_model::{
    effect::{Inspection, NodeRequest, WorkloadState},
    id::{AttemptId, LogicalNodeId, RevisionDigest, Uuid},
    observed::{LeaseFacts, LeaseId, ProviderMetadata},
    redact::Redacted,
    tree::CollectTree as _,
};
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use crate::{
    RemoteOptions, RemoteProvider,
    link::{Link, SshOptions, Target},
    tunnel::Tunnelled,
};

/// The entry of a workload's metadata that holds the record of its machine.
const ENTRY: &str = "ssh.machine";
/// A machine that takes longer is reported without the state of its workload.
const INSPECT_TIME_MAX: Duration = Duration::from_secs(8);

/// All that is needed to reach the node of an attempt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Record {
    pub(super) run: Uuid,
    pub(super) slot: LogicalNodeId,
    pub(super) attempt: AttemptId,
    /// The lease of the machine.
    pub(super) lease: LeaseId,
    pub(super) target: Target,
    /// The lease on the machine, with its tunnels.
    pub(super) node: Option<LeaseFacts>,
    #[serde(flatten)]
    pub(super) notes: Notes,
    /// Set if the machine was rented for another attempt.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) inherited: Option<Inherited>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Owner {
    pub(super) slot: LogicalNodeId,
    pub(super) attempt: AttemptId,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Inherited {
    pub(super) rented_for: Owner,
    /// The revision of the attempt that has it now.
    pub(super) revision: RevisionDigest,
    /// The node of an earlier attempt, until that is removed.
    pub(super) former: Option<FormerNode>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct FormerNode {
    pub(super) owner: Owner,
    pub(super) node: LeaseFacts,
}

/// What was found out while the machine was set up.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Notes {
    /// Its address for the other machines of its group, if that is not the one for SSH.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) peer_address: Option<String>,
    /// The failure of `boot.setup`. The node then has the bare source, for a person's commands.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) failed_setup: Option<Redacted>,
}

/// `request` without its `boot.setup`.
pub(super) fn without_setup(mut request: NodeRequest) -> NodeRequest {
    if let Some(mut source) = request.spec.source() {
        source.setup.clear();
        source.install = None;
        request.spec = Arc::new(Arc::unwrap_or_clone(request.spec).with_source(source));
    }
    request
}

impl Record {
    pub(super) fn owner(&self) -> Owner {
        Owner { slot: self.slot.clone(), attempt: self.attempt }
    }

    /// The attempt by which the backend knows the machine.
    pub(super) fn rented_for(&self) -> Owner {
        self.inherited
            .as_ref()
            .map_or_else(|| self.owner(), |inherited| inherited.rented_for.clone())
    }

    /// The record that was journaled with `workload`.
    pub(super) fn of(workload: &ProviderMetadata) -> Option<Self> {
        serde_json::from_str(workload.get(ENTRY)?).ok()
    }
}

/// The connections to a machine. They open when they are first used.
pub(super) struct Connection {
    pub(super) link: Link,
    pub(super) remote: RemoteProvider,
    pub(super) provider: Tunnelled,
}

impl Connection {
    pub(super) fn new(record: &Record, options: &SshOptions, env: &ProviderEnv) -> Self {
        // A backend may give a later machine the same id.
        let key = format!("{} {}", record.lease, record.rented_for().attempt.uuid);
        let link = Link::pinned(record.target.clone(), options, env, &key);
        let name = record.lease.as_str();
        let remote = RemoteProvider::new(link.clone(), name, env, RemoteOptions::default());
        let provider = Tunnelled::new(remote.clone(), link.clone(), name, env);
        Self { link, remote, provider }
    }
}

#[derive(Clone)]
pub(super) struct Machine {
    pub(super) record: Arc<Record>,
    pub(super) connection: Arc<Connection>,
}

impl Machine {
    /// Asks the machine about its node.
    pub(super) async fn inspect(&self) -> Option<Inspection> {
        let Record { run, slot, attempt, node, .. } = &*self.record;
        let inspection = self.connection.provider.inspect(*run, slot, *attempt, node.as_ref());
        timeout(INSPECT_TIME_MAX, inspection).await.ok()
    }

    /// Adds the record to a workload's metadata, so that it is journaled with its tunnels.
    pub(super) fn journaled(&self, workload: &ProviderMetadata) -> ProviderMetadata {
        let record = serde_json::to_string(&*self.record).unwrap_or_default();
        metadata(workload.iter().chain([(ENTRY, record.as_str())]))
    }

    pub(super) fn journaled_state(&self, state: WorkloadState) -> WorkloadState {
        let WorkloadState::Running { workload } = &state else { return state };
        WorkloadState::Running { workload: self.journaled(workload) }
    }

    /// `node` as the machine knows it.
    pub(super) fn node(&self, node: &NodeRef) -> Option<NodeRef> {
        let (lease, workload) = (self.record.node.clone()?, node.workload.as_ref().map(on_machine));
        let mut node = NodeRef { lease, workload, ..node.clone() };
        if self.record.notes.failed_setup.is_some() {
            node.request = without_setup(node.request);
        }
        Some(node)
    }
}

/// A workload's metadata as the machine gave it.
pub(super) fn on_machine(workload: &ProviderMetadata) -> ProviderMetadata {
    metadata(workload.iter().filter(|(name, _)| *name != ENTRY))
}

pub(super) fn metadata<'a>(entries: impl Iterator<Item = (&'a str, &'a str)>) -> ProviderMetadata {
    ProviderMetadata::new(entries.map(|(name, value)| (name.into(), value.into())).collect_tree())
}
