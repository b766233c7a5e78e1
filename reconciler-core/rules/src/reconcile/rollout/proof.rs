//! Finds the new nodes that are not proven yet, and asks for the checks that would prove them.
//!
//! Without surge, such a node counts as unavailable, so the next old node stays. With surge, it is
//! not promoted. Its checks are asked for as soon as its observation ends, so a healthy update does
//! not wait for a probe's interval.

use alloc::vec::Vec;

use crate::{
    desired::{ClusterShape, GroupKind, RunNodeGroupSpec},
    observed::{AttemptSide, ClusterState, GroupState, MissingProof, NodeRecord},
    placement::is_misplaced,
    reconcile::{node::decision::GroupContext, pass::Pass},
    time::{Millis, Timestamp},
};

/// The ready nodes of the update to `wanted` that lack proof. Nodes whose observation was over before
/// the update began are not new: a rollback returns to them.
pub(crate) fn of_update<'a>(
    observed: &'a ClusterState,
    state: &'a GroupState,
    wanted: &'a RunNodeGroupSpec,
) -> impl Iterator<Item = &'a NodeRecord> {
    let ready = update_to_check(observed, wanted)
        .into_iter()
        .flat_map(|since| state.newly_ready(wanted.policy.update.observation, since));
    let desired =
        ready.map(AsRef::as_ref).take_while(|node: &&NodeRecord| node.slot.index < wanted.count);
    desired
        .filter(|node| node.revision == wanted.revision && observed.missing_proof(node).is_some())
}

/// The start of the update to `wanted`, unless none of its nodes can lack proof.
fn update_to_check(observed: &ClusterState, wanted: &RunNodeGroupSpec) -> Option<Timestamp> {
    // The nodes of a job serve nobody.
    if observed.is_dry_run() || wanted.policy.kind == GroupKind::Job {
        return None;
    }
    let update =
        observed.rollout(&wanted.group).filter(|update| update.target == wanted.revision)?;

    // The step that made such a node ready has inspected it. This spares a large update a walk over
    // its nodes in every pass.
    let is_proven_when_ready = wanted.policy.update.observation == Millis::ZERO
        && wanted.policy.probes.is_empty()
        && update.since >= observed.watched_since();
    (!is_proven_when_ready).then_some(update.since)
}

/// The ready nodes that may have replaced a node that moved, and that lack proof. A move leaves no
/// record, so every node that stays counts, unless it is the first of its slot.
pub(crate) fn of_moves<'a>(
    observed: &ClusterState,
    shape: &ClusterShape,
    state: &'a GroupState,
    wanted: &RunNodeGroupSpec,
) -> Vec<&'a NodeRecord> {
    let desired = state
        .records()
        .map(AsRef::as_ref)
        .take_while(|node: &&NodeRecord| node.slot.index < wanted.count);
    let successors = desired.filter(|node| node.attempt.ordinal.get() > 1 && node.is_ready());
    successors
        .filter(|node| observed.missing_proof(node).is_some() && !is_misplaced(shape, wanted, node))
        .collect()
}

impl Pass {
    /// Asks for the checks of the current attempts that the group's update or moves wait for.
    pub(crate) fn prove_new_nodes(&mut self, group: &GroupContext<'_>, now: Timestamp) {
        let Some(state) = group.observed.group(&group.name) else { return };
        let Some(wanted) = group.desired else { return };

        let updated = of_update(group.observed, state, wanted);
        for node in updated.chain(group.unproven_moves.iter().copied()) {
            self.prove(group.observed, node, AttemptSide::Present, now);
        }
    }

    /// Asks for the check that `node` lacks, once its observation is over.
    pub(crate) fn prove(
        &mut self,
        observed: &ClusterState,
        node: &NodeRecord,
        side: AttemptSide,
        now: Timestamp,
    ) {
        let Some(end) = observed.observation_end(node) else { return };
        if end > now {
            // The record has a timer only for an observation that began when the node became ready.
            if node.ready_since() < Some(observed.watched_since()) {
                self.plan.requeue(Some(end), now);
                self.plan.waiting.push(node.slot.clone());
            }
            return;
        }

        match observed.missing_proof(node) {
            Some(MissingProof::Probe(kind)) => {
                self.probes.push((node.slot.clone(), node.attempt, kind));
            }
            // A candidate is inspected just before its promotion, and a step inspects its own node.
            Some(MissingProof::Inspection) if side == AttemptSide::Present && !node.is_open() => {
                if node.inspect_at().is_none_or(|at| at <= now) {
                    self.plan.looks.push(node.slot.clone());
                }
            }
            Some(MissingProof::Inspection | MissingProof::Pass(_)) | None => {}
        }
    }
}
