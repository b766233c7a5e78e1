//! Decides which nodes get traffic.

use crate::{
    desired::ClusterShape,
    id::GroupId,
    limits,
    observed::{ClusterState, Endpoint, NodeRecord},
    time::Millis,
};

/// The attempts of `group` that should get new connections, in slot order, with their endpoints.
///
/// A slot has two during a surge update. A node is left out from the moment that its stop is
/// decided, which is before the stop is journaled and performed.
pub fn serving<'a>(
    observed: &'a ClusterState,
    group: &GroupId,
) -> impl Iterator<Item = (&'a NodeRecord, &'a Endpoint)> + use<'a> {
    let records = observed.group(group).into_iter().flat_map(|state| state.records());
    let attempts = records.flat_map(|record| record.attempts());
    let serves =
        |node: &&NodeRecord| node.is_ready() && !node.is_completed() && !node.is_stopping();
    attempts.filter(serves).filter_map(|node| Some((node, node.stage.endpoint()?)))
}

/// How long a new connection may wait while no node of `group` accepts it.
///
/// It waits long enough for a start or a restart, briefly if every node is failing, and not at all
/// if no node should run.
pub fn connection_wait(observed: &ClusterState, desired: &ClusterShape, group: &GroupId) -> Millis {
    if let Some(wait) = observed.wake_time(desired, group) {
        return wait;
    }
    let wanted = desired.group(group).map_or(0, |spec| spec.count_on());
    let failing = observed.group(group).map_or(0, |state| state.failing().max(state.held()));
    match wanted {
        0 => Millis::ZERO,
        _ if failing >= wanted => limits::SERVICE_WAIT_FAILING,
        _ => limits::SERVICE_WAIT,
    }
}
