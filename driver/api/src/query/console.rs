//! The queries that only the console sends. Their cost does not grow with the number of nodes.

use driver_controller::snapshot::published::Snapshot;
use driver_protocol::{DomainView, query::Query};
use reconciler_core::id::{GroupId, LogicalNodeId};
use serde::{Deserialize, Serialize};

use super::{
    answer::{Answer, Answered, from_snapshot},
    source::{Inspect, Source},
};

/// The release and the process of some nodes.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Workloads {
    /// Separated by commas. A name without a record is left out of the answer.
    slots: String,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct WorkloadsView {
    pub nodes: Vec<WorkloadView>,
    /// All groups with `together`, whose nodes have their index as their rank.
    pub ranked: Vec<GroupId>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct WorkloadView {
    pub slot: LogicalNodeId,
    pub attempt: u64,
    /// The last release that deployed the node's revision.
    pub release: Option<u64>,
    /// The process ID on the node's machine, if the provider reports one.
    pub pid: Option<u32>,
}

impl Workloads {
    pub fn of<'a>(slots: impl Iterator<Item = &'a LogicalNodeId>) -> Self {
        Self { slots: slots.map(ToString::to_string).collect::<Vec<_>>().join(",") }
    }

    fn read(&self, snapshot: &Snapshot) -> WorkloadsView {
        let shape = snapshot.shape();
        let nodes = self.slots.split(',').filter_map(|name| {
            let slot: LogicalNodeId = name.parse().ok()?;
            let record = snapshot.cluster().record(&slot)?;
            Some(WorkloadView {
                attempt: record.attempt.ordinal.get(),
                release: shape.origin().releases.number_of(&slot.group, record.revision, u64::MAX),
                pid: record.pid(),
                slot,
            })
        });
        let mut ranked = Vec::new();
        for group in shape.groups() {
            ranked.extend(group.spec.is_together().then(|| group.group.clone()));
        }
        WorkloadsView { nodes: nodes.collect(), ranked }
    }
}

impl Query for Workloads {
    type Answer = WorkloadsView;
    const PATH: &'static str = "/v1/query/workloads";
}

impl Answer for Workloads {
    async fn answer<S: Source>(self, source: &S) -> Answered<Self, S> {
        from_snapshot(source, Inspect::Nothing, move |snapshot, _| self.read(snapshot)).await
    }
}

/// The domains of all services, with their certificates.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Domains;

impl Query for Domains {
    type Answer = Vec<DomainView>;
    const PATH: &'static str = "/v1/query/domains";
    const FIELD: Option<&'static str> = Some("domains");
}

impl Answer for Domains {
    async fn answer<S: Source>(self, source: &S) -> Answered<Self, S> {
        let dir = source.paths().services();
        let domains = move |snapshot: &Snapshot, _| {
            let resources = snapshot.resources_with_warnings(&dir);
            resources.into_iter().flat_map(|resource| resource.domains).collect()
        };
        from_snapshot(source, Inspect::Nothing, domains).await
    }
}
