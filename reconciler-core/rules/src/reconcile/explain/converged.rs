//! Checks convergence from the counts that the fold maintains, in time linear in the groups.

use crate::{
    desired::{ClusterShape, GroupKind, RunNodeGroupSpec},
    id::ProviderName,
    observed::{ClusterState, GroupState, NodeRecord, NodeStage, ProviderState, StageName},
    placement::misplaced,
    reconcile::resources::outlook::busy_volumes,
    reconcile::{
        dependencies::held_back, resources::demand::resource_steps, rollout::caution::is_unproven,
    },
    time::Timestamp,
};

/// A summary of how close a run is to its desired shape.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ConvergenceStatus {
    /// The number of desired nodes, excluding stopped ones and those of scheduled jobs.
    pub want: u32,
    /// The number of those that are ready. Never more than `want`.
    pub ready: u32,
    /// The number of held slots and groups.
    pub held: u32,
    /// The number of groups with nodes that wait for a dependency.
    pub gated: u32,
    /// The number of slots that have failed since they were last stable.
    pub failing: u32,
    /// True if every desired node is ready at the desired revision, no other node exists, every
    /// provider in use can be listed, a listing has followed each removal of a group, and every volume, network and service is steady.
    pub converged: bool,
}

/// True if a group has exactly its desired nodes at the desired revision, with no hold and no
/// effect in flight. Each node must be ready, completed (in a job), or stopped as requested.
pub fn group_converged(seen: Option<&GroupState>, wanted: Option<&RunNodeGroupSpec>) -> bool {
    // A node that has failed its liveness probe stays ready until a pass ends it, as after a release.
    let is_troubled = seen.is_some_and(|seen| seen.hold().is_some() || seen.giving_up() > 0);
    !is_troubled && nodes_converged(seen, wanted)
}

/// Like [`group_converged`], but ignores a hold on the group as a whole, and failed liveness probes.
pub fn nodes_converged(seen: Option<&GroupState>, wanted: Option<&RunNodeGroupSpec>) -> bool {
    let count = wanted.map_or(0, |spec| spec.count);
    let Some(seen) = seen else { return count == 0 };
    let at_revision = wanted.is_none_or(|spec| seen.at_revision(spec.revision) == count);
    wanted.map_or(seen.ready() == 0, |spec| matches_run_state(seen, spec))
        && seen.len() == count as usize
        && at_revision
        && seen.busy() == 0
        && seen.seconds() == 0
        && seen.held() == 0
        && seen.strays() == 0
}

/// True if every node that should run is ready or completed, and every other node is stopped.
fn matches_run_state(seen: &GroupState, spec: &RunNodeGroupSpec) -> bool {
    let job = spec.policy.kind == GroupKind::Job;
    if seen.completed() > 0 && !spec.spec.may_complete(&spec.policy) {
        return false;
    }
    let reached = if job { seen.completed() } else { seen.ready() };
    if spec.power.is_plain() {
        return reached == spec.count;
    }
    if seen.is_behind(&spec.power) {
        return false;
    }
    if spec.power.is_all_off() {
        let gone = [StageName::Failed, StageName::Destroyed].map(|stage| seen.in_stage(stage));
        return seen.started() == seen.completed() && seen.deleting() == 0 && gone == [0, 0];
    }
    let mut off_reached = 0_u32;
    for index in spec.power.off_slots(spec.count) {
        let Some(record) = seen.record(index).filter(|record| is_stopped(record)) else {
            return false;
        };
        let counted = if job { record.is_completed() } else { record.is_ready() };
        off_reached = off_reached.saturating_add(u32::from(counted));
    }
    reached.saturating_sub(off_reached) == spec.count_on()
}

fn is_stopped(record: &NodeRecord) -> bool {
    let gone = matches!(record.stage, NodeStage::Failed { .. } | NodeStage::Destroyed { .. });
    !record.may_run() && record.deletion.is_none() && !gone
}

/// The number of ready nodes among those that should run.
pub fn ready_on(seen: &GroupState, spec: &RunNodeGroupSpec) -> u32 {
    if spec.power.is_all_off() {
        return 0;
    }
    let off = spec.power.off_slots(spec.count).filter_map(|index| seen.record(index));
    let off = off.filter(|record| record.is_ready()).count();
    seen.ready_within(spec.count).saturating_sub(u32::try_from(off).unwrap_or(u32::MAX))
}

/// A provider that cannot be listed: one that has placed nodes of the group, or else its own.
pub(super) fn blind_provider<'a>(
    observed: &ClusterState,
    spec: &'a RunNodeGroupSpec,
    seen: Option<&'a GroupState>,
) -> Option<&'a ProviderName> {
    let is_blind =
        |name: &&ProviderName| observed.providers().get(*name).is_some_and(ProviderState::is_blind);
    match seen.filter(|seen| !seen.occupancy.is_empty()) {
        Some(seen) => seen.occupancy.iter().map(|(at, _)| &at.provider).find(is_blind),
        None => Some(&spec.spec.provider).filter(is_blind),
    }
}

/// Compares the observed counts with the desired shape.
pub fn standing(observed: &ClusterState, desired: &ClusterShape) -> ConvergenceStatus {
    let mut status = ConvergenceStatus { converged: true, ..ConvergenceStatus::default() };
    for spec in desired.groups() {
        // Nothing waits for the nodes of a scheduled job, so they are neither wanted nor ready.
        if observed.is_on_schedule(desired, &spec.group) {
            continue;
        }
        status.want = status.want.saturating_add(spec.count_on());
        let seen = observed.group(&spec.group).map(AsRef::as_ref);
        let gated = !held_back(observed, desired, spec).is_empty();
        status.gated = status.gated.saturating_add(u32::from(gated));
        let ready = seen.map_or(0, |seen| ready_on(seen, spec));
        status.ready = status.ready.saturating_add(ready);
        status.converged &=
            group_converged(seen, Some(spec)) && !is_unproven(observed, desired, &spec.group);
        // Convergence is not claimed for nodes whose provider cannot be listed.
        status.converged &= spec.count == 0 || blind_provider(observed, spec, seen).is_none();
        status.converged &= seen.is_none_or(|seen| misplaced(desired, spec, seen).next().is_none());
    }
    for (name, group) in observed.groups() {
        status.failing = status.failing.saturating_add(group.failing());
        let held = group.held().saturating_add(u32::from(group.hold().is_some()));
        status.held = status.held.saturating_add(held);
        status.converged &= desired.group(name).is_some() || group_converged(Some(group), None);
    }
    // A dry run takes no steps for resources. Whether one is steady does not depend on the time.
    status.converged = status.converged
        && (observed.is_dry_run() || resource_steps(observed, desired, Timestamp::ZERO).is_empty());
    status.converged &= observed.is_dry_run() || busy_volumes(observed).is_empty();
    status.converged &= observed.is_dry_run() || observed.run_record().removals.is_empty();
    status
}
