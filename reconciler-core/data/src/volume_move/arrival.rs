//! Ends a move once its nodes are ready on the new host, and otherwise takes them back.
//!
//! Going back copies and deletes nothing. The old copy becomes the volume again, and the new one is kept.

use alloc::{format, vec::Vec};

use super::{
    copies::has_all_copies,
    progress::{WAIT_MAX, attempts_with, mounts_any, unreachable_host},
};
use crate::{
    desired::{ClusterShape, GroupKind, VolumeMove},
    id::LogicalNodeId,
    observed::{ClusterState, NodeRecord},
    reconcile::held_back,
    redact::Redacted,
    run_record::{Arrival, RunFact},
    time::Millis,
};

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    Wait,
    /// A writer serves on the new host for the first time, so the old copy is out of date.
    Served,
    Done,
    GoBack(Redacted),
    /// A node has failed, but a return to the old copy is impossible or would lose writes.
    Stay(Redacted),
}

/// Judges `arrival`, which this driver has followed for the time `waited`.
pub fn judge_arrival(
    observed: &ClusterState,
    desired: &ClusterShape,
    arrival: &Arrival,
    waited: Millis,
) -> Verdict {
    let moved = &arrival.moved;
    let awaited = unready_slots(observed, desired, moved);
    if awaited.is_empty() || is_superseded(desired, moved) {
        return Verdict::Done;
    }
    let mut attempts = attempts_with(observed, &moved.volumes);
    if !arrival.has_served && attempts.any(|node| may_have_written(node, moved)) {
        return Verdict::Served;
    }
    let mut nodes = awaited.iter().filter_map(|slot| observed.record(slot));
    let Some(node) = nodes.find(|node| has_failed(node, waited)) else { return Verdict::Wait };
    let cause = node.hold.as_ref().map(|hold| format!(": {}", hold.text)).unwrap_or_default();
    let why =
        Redacted::new(&format!("{} did not get ready on host {}{cause}", node.slot, moved.to));
    let may_return = !arrival.has_served
        && unreachable_host(observed, moved).is_none()
        && has_all_copies(observed, moved, &moved.from);
    if may_return { Verdict::GoBack(why) } else { Verdict::Stay(why) }
}

/// The services that should run with the volumes. One that waits for another group says nothing about the host.
fn unready_slots(
    observed: &ClusterState,
    desired: &ClusterShape,
    moved: &VolumeMove,
) -> Vec<LogicalNodeId> {
    let mut slots = Vec::new();
    for group in desired.groups().filter(|group| mounts_any(&group.spec, &moved.volumes)) {
        let is_service = group.policy.kind == GroupKind::Service && !group.spec.is_one_off();
        if !is_service || !held_back(observed, desired, group).is_empty() {
            continue;
        }
        for index in (0..group.count).filter(|index| !group.power.is_off(*index)) {
            let slot = LogicalNodeId { group: group.group.clone(), index };
            let record = observed.record(&slot);
            if !record.is_some_and(|node| node.is_ready() || is_held_on_old_host(node, moved)) {
                slots.push(slot);
            }
        }
    }
    slots
}

/// A hold from before the move waits for a person, and says nothing about the new host.
fn is_held_on_old_host(node: &NodeRecord, moved: &VolumeMove) -> bool {
    node.is_stuck() && !node.is_retrying() && node.spec.site() == Some(moved.from.as_str())
}

/// True if a later change has removed a volume, or moves it again.
fn is_superseded(desired: &ClusterShape, moved: &VolumeMove) -> bool {
    moved.volumes.iter().any(|name| {
        desired.volume(name).is_none_or(|volume| volume.site.as_ref() != Some(&moved.to))
    })
}

/// True if somebody may rely on what `node` has written on the new host.
fn may_have_written(node: &NodeRecord, moved: &VolumeMove) -> bool {
    let mounts = node.spec.volume_mounts();
    let writes = mounts.iter().any(|mount| !mount.read_only && moved.volumes.contains(&mount.name));
    // A job needs no readiness to do its work, and that of a node out of reach is unknown.
    let is_unjudged = node.policy.kind == GroupKind::Job || node.is_cut_off();
    let works = node.stage.is_ready() || (node.may_run() && is_unjudged);
    writes && works && node.spec.site() == Some(moved.to.as_str())
}

/// A first start may be slow, and has a time limit of its own.
fn has_failed(node: &NodeRecord, waited: Millis) -> bool {
    let is_first_start = node.may_run()
        && !node.stage.is_ready()
        && !node.is_cut_off()
        && node.hold.is_none()
        && node.backoff.failures == 0;
    (node.is_stuck() && !node.is_retrying()) || (waited > WAIT_MAX && !is_first_start)
}

/// The shape in which the nodes of `moved` return to the old copies.
pub fn go_back(
    observed: &mut ClusterState,
    desired: &ClusterShape,
    moved: &VolumeMove,
    why: &Redacted,
) -> ClusterShape {
    let mut next = desired.next_aside();
    for name in &moved.volumes {
        next = next.with_volume_on(name, &moved.from);
        observed.fold_run_record(RunFact::MoveFailure(name.clone(), Some(why.clone())));
    }
    next.volume_moves.open = Some(VolumeMove {
        generation: next.generation,
        from: moved.to.clone(),
        to: moved.from.clone(),
        is_return: true,
        ..moved.clone()
    });
    next
}

/// The slots that are on hold for their failures. They get new attempts on the host to which they return.
pub fn stuck_slots(observed: &ClusterState, moved: &VolumeMove) -> Vec<LogicalNodeId> {
    let stuck = attempts_with(observed, &moved.volumes)
        .filter(|node| node.is_stuck() && node.policy.kind == GroupKind::Service);
    stuck.map(|node| node.slot.clone()).collect()
}
