//! Decides which groups need their images checked.

use alloc::sync::Arc;

use crate::{
    desired::{ClusterShape, RunNodeGroupSpec},
    id::LogicalNodeId,
    observed::ClusterState,
};

/// The groups to check before `base` becomes `target`: those that start a workload, or all of them
/// if the policy changes. A change that only stops or removes nodes has none.
pub fn groups_to_verify<'a>(
    base: &'a ClusterShape,
    target: &'a ClusterShape,
) -> impl Iterator<Item = &'a Arc<RunNodeGroupSpec>> {
    let has_new_policy = base.supply() != target.supply();
    checked_groups(target).filter(move |new| {
        has_new_policy || base.group(&new.group).is_none_or(|old| starts_workload(old, new))
    })
}

/// The groups in which an update or a rollback may stop a node next. Their new image must be
/// checked first, or the node would have no successor.
pub fn replacing_groups<'a>(
    observed: &'a ClusterState,
    shape: &'a ClusterShape,
) -> impl Iterator<Item = &'a Arc<RunNodeGroupSpec>> {
    stopping_groups(shape).filter(move |wanted| {
        let is_frozen = observed.freeze(&wanted.group, wanted.revision).is_some();
        let state = observed.group(&wanted.group).filter(|it| !is_frozen && it.hold().is_none());
        state.is_some_and(|it| it.present_revisions().any(|revision| revision != wanted.revision))
    })
}

/// The groups in which a restart may stop a node next. Their image must be checked first, or the
/// node could not start again.
pub fn restarting_groups<'a>(
    observed: &'a ClusterState,
    shape: &'a ClusterShape,
) -> impl Iterator<Item = &'a Arc<RunNodeGroupSpec>> {
    stopping_groups(shape).filter(move |wanted| {
        observed.group(&wanted.group).is_some_and(|state| state.is_behind(&wanted.power))
    })
}

/// True if `slot` has a ready node that is to be stopped only so that it starts again.
pub fn awaits_restart(observed: &ClusterState, shape: &ClusterShape, slot: &LogicalNodeId) -> bool {
    observed.record(slot).zip(shape.group(&slot.group)).is_some_and(|(record, wanted)| {
        let stays = slot.index < wanted.count && !wanted.power.is_off(slot.index);
        let is_current = record.revision == wanted.revision && record.deletion.is_none();
        stays && is_current && record.is_ready() && record.round < wanted.power.round(slot.index)
    })
}

fn checked_groups(shape: &ClusterShape) -> impl Iterator<Item = &Arc<RunNodeGroupSpec>> {
    let groups = shape.supply().is_on().then(|| shape.groups()).into_iter().flatten();
    groups.filter(|group| group.count > 0 && !group.power.is_all_off())
}

/// No update or restart stops the node of a scheduled job.
fn stopping_groups(shape: &ClusterShape) -> impl Iterator<Item = &Arc<RunNodeGroupSpec>> {
    checked_groups(shape).filter(|group| shape.schedule(&group.group).is_none())
}

fn starts_workload(old: &RunNodeGroupSpec, new: &RunNodeGroupSpec) -> bool {
    let starts = |index| {
        let is_asked = old.power.is_off(index) || old.power.round(index) < new.power.round(index);
        is_asked && !new.power.is_off(index)
    };
    old.revision != new.revision
        || old.count < new.count
        || (old.power != new.power && (0..new.count).any(starts))
}
