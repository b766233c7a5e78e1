//! Decides which nodes get traffic.

use crate::{
    desired::ClusterShape,
    id::GroupId,
    limits,
    observed::gateways::Health,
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

/// The attempts of `group` that the driver cannot reach, and that keep the traffic of the hosts' gateways.
///
/// A firewall or a ban may have ended only SSH. Such a node loses its traffic once no machine can connect
/// to its host's gateway. If its host has none, it gets traffic only while no other node is ready.
#[doc(hidden)]
pub fn serving_without_ssh<'a>(
    observed: &'a ClusterState,
    group: &GroupId,
) -> impl Iterator<Item = &'a NodeRecord> + use<'a> {
    let state = observed.group(group);
    let is_last_resort = state.is_none_or(|state| state.ready() == 0);
    let records = state.into_iter().flat_map(|state| state.records());
    records.flat_map(|record| record.attempts()).filter(move |node| {
        let was_ready = node.stage.is_ready() && !node.is_completed() && !node.is_unready();
        if node.outage().is_none() || !was_ready || node.deletion.is_some() || node.is_stopping() {
            return false;
        }
        observed.gateways().of_node(&node.spec).map_or(is_last_resort, |gateway| {
            gateway.is_stranded || !matches!(gateway.health, Health::Failing(_))
        })
    })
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
