//! The output of `levelhead top` and `GET /v1/usage`.

use std::collections::BTreeMap;

use reconciler_core::{
    id::{GroupId, LogicalNodeId, ProviderName},
    time::Timestamp,
};
use serde::{Deserialize, Serialize};

/// The usage of every node and group of a run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct UsageView {
    /// When the view was made. Its readings are at most about a second older.
    pub at: Timestamp,
    /// The totals of each group, ordered by name.
    pub groups: Vec<GroupUsage>,
    /// Each slot that has a record, ordered by group and index.
    pub nodes: Vec<NodeUsage>,
    /// The providers that gave no readings, each with the reason.
    pub unavailable: BTreeMap<ProviderName, String>,
    #[doc(hidden)]
    #[serde(skip)]
    pub non_exhaustive: (),
}

/// The usage of one slot. During an update it includes both attempts.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NodeUsage {
    /// The slot.
    pub slot: LogicalNodeId,
    /// The CPU use since the previous reading, where 100 is one core. `None` if unknown.
    pub cpu_percent: Option<f64>,
    /// The memory in use, without file cache. `None` if unknown.
    pub memory_bytes: Option<u64>,
    /// The utilization of its GPUs, where 100 is one device.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gpu_percent: Option<f64>,
    /// The memory in use on its GPUs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gpu_memory_bytes: Option<u64>,
    /// How often it was started again after a failure or an exit.
    pub restarts: u64,
    /// The time since the workload started. `None` if it is not running.
    pub uptime_ms: Option<u64>,
    /// The process ID of its running workload on the node's machine, if the provider reports one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pid: Option<u32>,
    /// True if its host cannot be reached, so that nothing is known about it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unreachable: bool,
    #[doc(hidden)]
    #[serde(skip)]
    pub non_exhaustive: (),
}

/// The totals of a group's slots.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct GroupUsage {
    /// The group.
    pub group: GroupId,
    /// The number of slots that have a record.
    pub nodes: u64,
    /// The number of those whose workload is running.
    pub running: u64,
    /// The sum of the known CPU use, where 100 is one core.
    pub cpu_percent: Option<f64>,
    /// The sum of the known memory use.
    pub memory_bytes: Option<u64>,
    /// The utilization of its GPUs, where 100 is one device.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gpu_percent: Option<f64>,
    /// The memory in use on its GPUs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gpu_memory_bytes: Option<u64>,
    /// The sum of the restarts.
    pub restarts: u64,
    /// The shortest uptime of a running node.
    pub uptime_ms: Option<u64>,
}

impl UsageView {
    /// The usage of `slot`, if it has a record.
    pub fn node(&self, slot: &LogicalNodeId) -> Option<&NodeUsage> {
        self.nodes.get(self.nodes.binary_search_by(|node| node.slot.cmp(slot)).ok()?)
    }

    /// The totals of `group`, if it exists.
    pub fn group(&self, group: &GroupId) -> Option<&GroupUsage> {
        self.groups.iter().find(|totals| totals.group == *group)
    }
}

impl GroupUsage {
    #[doc(hidden)]
    pub fn of(group: GroupId, nodes: &[NodeUsage]) -> Self {
        let uptimes = nodes.iter().filter_map(|node| node.uptime_ms);
        Self {
            group,
            nodes: nodes.len() as u64,
            running: uptimes.clone().count() as u64,
            cpu_percent: total_percent(nodes.iter().filter_map(|node| node.cpu_percent)),
            memory_bytes: nodes.iter().filter_map(|it| it.memory_bytes).reduce(u64::saturating_add),
            gpu_percent: total_percent(nodes.iter().filter_map(|node| node.gpu_percent)),
            gpu_memory_bytes: nodes
                .iter()
                .filter_map(|node| node.gpu_memory_bytes)
                .reduce(u64::saturating_add),
            restarts: nodes.iter().map(|node| node.restarts).sum(),
            uptime_ms: uptimes.min(),
        }
    }
}

/// The sum to one decimal place, or `None` if there is nothing to add.
pub fn total_percent(parts: impl Iterator<Item = f64>) -> Option<f64> {
    parts.reduce(|sum, part| sum + part).map(|sum| (sum * 10.0).round() / 10.0)
}
