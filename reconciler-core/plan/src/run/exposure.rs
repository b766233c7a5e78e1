//! Stops the new nodes that other machines can reach without the login of their service.
//!
//! A node that is stable stays, and so do repairs and rollbacks. Their open port is only a problem.

use alloc::vec::Vec;

use super::RunDecision;
use crate::{
    desired::ClusterShape,
    id::{ResourceId, ResourceName},
    observed::{ClusterState, NodeRecord, NodeStage},
};

pub(super) fn decide(observed: &ClusterState, desired: &ClusterShape) -> Vec<RunDecision> {
    let mut decisions = Vec::new();
    // A new `firewall` takes effect only with its release, which needs the new nodes to succeed.
    let pending = desired.origin().releases.pending.as_ref();
    let next = pending.and_then(|pending| pending.ingress.as_ref());
    if next.or(desired.run_settings().ingress.as_ref()).is_none_or(|ingress| ingress.firewall) {
        return decisions;
    }

    for open in observed.conditions().open_ports.iter().flatten() {
        let found = desired.services().find(|(name, _)| **name == open.service);
        let Some((_, service)) = found.filter(|(_, service)| service.has_login()) else { continue };

        let group = &service.group;
        let goes_back = desired.origin().releases.goes_back(group)
            || observed.rollout(group).is_some_and(|update| update.reverts);
        if goes_back || loses_login(desired, &open.service) {
            continue;
        }

        let mut records = observed.group(group).into_iter().flat_map(|state| state.records());
        let node = records.find_map(|record| record.of_attempt(open.attempt));
        // The result of an open step causes another pass.
        if let Some(node) = node.filter(|node| is_new(node) && !node.is_open()) {
            let slot = node.slot.clone();
            decisions.push(RunDecision::StopExposed {
                slot,
                attempt: node.attempt,
                port: open.port,
            });
        }
    }
    decisions
}

/// True if the open release removes the login of `service` once its nodes have succeeded.
fn loses_login(desired: &ClusterShape, service: &ResourceName) -> bool {
    let Some(pending) = &desired.origin().releases.pending else { return false };
    let id = ResourceId::service(service.clone());
    let next = pending.services.get(&id).and_then(|spec| spec.as_service());
    pending.removed_resources.contains(&id) || next.is_some_and(|next| !next.has_login())
}

const fn is_new(node: &NodeRecord) -> bool {
    matches!(node.stage, NodeStage::HandedOff { .. }) && !node.served && node.deletion.is_none()
}
