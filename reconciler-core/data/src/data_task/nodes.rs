//! The nodes that a task pauses, stops and starts.

use alloc::vec::Vec;

use crate::{
    backup,
    desired::{ClusterShape, GroupKind, VolumeAccess},
    id::{LogicalNodeId, ResourceId},
    observed::{ClusterState, NodeRecord},
    reconcile::held_dependency,
    resource::ResourceState,
    run_record::{DataTask, TaskStage, VolumeWork},
    time::Millis,
};

/// True if `node` must not run during `work`. A copy disturbs no reader.
pub(super) fn is_in_the_way(node: &NodeRecord, work: &VolumeWork) -> bool {
    let has_other_copy = work.spec.access == VolumeAccess::PerSlot
        && work.slot.as_ref().is_some_and(|slot| *slot != node.slot);
    let mut mounts = node.attempts().flat_map(|attempt| attempt.spec.volume_mounts());
    !has_other_copy
        && mounts.any(|mount| mount.name == work.volume && (work.is_restore() || !mount.read_only))
}

/// True if a copy may have paused `node`, whose probe has been failing for `failing_for`.
///
/// A copy can take hours, and pauses at a moment that only its machine knows. So a failure is excused for as
/// long as a pause can last, and a node that really hangs is found that much later.
pub fn may_be_paused(
    observed: &ClusterState,
    desired: &ClusterShape,
    node: &NodeRecord,
    failing_for: Millis,
) -> bool {
    if failing_for > backup::PAUSE_MAX {
        return false;
    }

    let active = observed.run_record().open_tasks().filter(|task| task.stage == TaskStage::Active);
    active
        .filter_map(|task| task.action.on_volume())
        .any(|work| backup::may_pause(desired, work) && is_in_the_way(node, work))
}

/// True if an attempt of `node` runs, or is being started or stopped.
pub(super) fn is_active(node: &NodeRecord) -> bool {
    node.attempts().any(|attempt| (attempt.may_run() || attempt.is_open()) && !attempt.is_cut_off())
}

/// The slots that `work` would stop now. Only a person's `--stop` stops a job.
pub fn nodes_in_the_way(
    observed: &ClusterState,
    desired: &ClusterShape,
    work: &VolumeWork,
) -> Vec<LogicalNodeId> {
    if !work.stops_nodes() {
        return Vec::new();
    }
    if work.is_scheduled() {
        let writers = backup::writing_nodes(observed, desired, &work.volume);
        return writers.map(|node| node.slot.clone()).collect();
    }
    let records = observed.groups().flat_map(|(_, group)| group.records());
    records
        .filter(|node| is_on(desired, &node.slot) && !node.spec.is_one_off())
        .filter(|node| work.stop || node.policy.kind == GroupKind::Service)
        .filter(|node| (is_active(node) || is_about_to_start(node)) && is_in_the_way(node, work))
        .map(|node| node.slot.clone())
        .collect()
}

/// True for a service that has a lease and no workload, such as one that another task had stopped.
fn is_about_to_start(node: &NodeRecord) -> bool {
    node.policy.kind == GroupKind::Service
        && node.may_own()
        && node.hold.is_none()
        && !node.is_completed()
        && !node.is_cut_off()
}

pub(super) fn is_on(desired: &ClusterShape, slot: &LogicalNodeId) -> bool {
    desired.wanted(slot).is_some_and(|group| !group.power.is_off(slot.index))
}

/// True if only an operator can make `node` take its next step.
pub(super) fn is_held(observed: &ClusterState, node: &NodeRecord) -> bool {
    let is_group_held = observed.group(&node.slot.group).is_some_and(|seen| seen.hold().is_some());
    !node.is_open() && (is_group_held || (node.hold.is_some() && !node.is_retrying()))
}

/// The slots that a task has started again and that are not ready.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Restart {
    pub starting: Vec<LogicalNodeId>,
    pub held: Vec<LogicalNodeId>,
}

pub fn restart_of(observed: &ClusterState, desired: &ClusterShape, task: &DataTask) -> Restart {
    // A restored volume counts as lost until it is inspected again.
    let volume =
        task.volume().and_then(|name| observed.resource(&ResourceId::volume(name.clone())));
    let lacks_volume = task.action.only_reads()
        && volume.is_some_and(|record| record.state == ResourceState::Lost);

    let mut restart = Restart::default();
    for node in task.slots.iter().filter_map(|slot| observed.record(slot)) {
        let slot = &node.slot;
        let should_run = is_on(desired, slot) && desired.schedule(&slot.group).is_none();
        if !should_run || (node.is_ready() && !node.is_open()) {
            continue;
        }
        let is_blocked = held_dependency(observed, desired, &slot.group).is_some();
        if lacks_volume || is_blocked || is_held(observed, node) || node.is_cut_off() {
            restart.held.push(slot.clone());
        } else {
            restart.starting.push(slot.clone());
        }
    }
    restart
}
