//! Suspends and resumes the progress deadline of an update.
//!
//! The deadline judges the new revision, so it does not run while something else keeps that
//! revision from being tried. `progress` handles an expired deadline.

use super::{budget::Budget, neighbours::frozen_pages};
use crate::{
    desired::{GroupKind, RunNodeGroupSpec},
    fold::RolloutChange,
    observed::{AttemptSide, GroupState, NodeRecord},
    reconcile::{
        dependencies::DependencyStatus,
        node::{decision::GroupContext, traffic::Traffic},
    },
    time::Timestamp,
};

/// Decides whether to suspend or resume the deadline, after `change` is folded.
pub(crate) fn decide(
    group: &GroupContext<'_>,
    change: Option<&RolloutChange>,
    now: Timestamp,
) -> Option<RolloutChange> {
    let known = group.observed.rollout(&group.name);
    let (runs, suspended) = match change {
        None | Some(RolloutChange::Served(_)) => {
            (known?.deadline.is_some(), known?.respite.left.is_some())
        }
        Some(RolloutChange::Begin { .. }) => (true, false),
        Some(RolloutChange::Progress { .. }) => (!known?.paused, false),
        Some(
            RolloutChange::Wait
            | RolloutChange::GoOn
            | RolloutChange::Revert { .. }
            | RolloutChange::Fail { .. }
            | RolloutChange::End,
        ) => return None,
    };
    let (state, wanted) = (group.observed.group(&group.name)?, group.desired?);
    let waits = || {
        let hindered = wanted.count_on() == 0
            || group.dependency_status != DependencyStatus::Open
            || group.lacks_resources()
            || state.cut_off() > 0
            || frozen_pages(group.observed, group.shape, &group.name).is_some()
            || group.traffic.as_deref().is_some_and(Traffic::lacks_gateway)
            || is_blocked_by_orphan(group, state, wanted)
            || is_draining(group, state, wanted);
        // A job may take any amount of time.
        wanted.policy.kind == GroupKind::Job || (hindered && !is_tried(state, wanted, now))
    };
    if runs {
        return waits().then_some(RolloutChange::Wait);
    }
    (suspended && !waits()).then_some(RolloutChange::GoOn)
}

/// True if an old node may be finishing its requests. A visitor decides how long that takes.
fn is_draining(group: &GroupContext<'_>, state: &GroupState, wanted: &RunNodeGroupSpec) -> bool {
    if !group.shape.is_behind_service(&group.name) {
        return false;
    }

    let attempts = state.unsettled_as(wanted).flat_map(|record| record.attempts());
    let mut old = attempts.filter(|node| node.revision != wanted.revision);
    old.any(|node| node.deletion.is_some() && node.may_run() && node.hold.is_none())
}

/// True if an orphan takes the room or the name that a node of the new revision needs.
fn is_blocked_by_orphan(
    group: &GroupContext<'_>,
    state: &GroupState,
    wanted: &RunNodeGroupSpec,
) -> bool {
    let can_surge = group.spare > 0 && group.budget.as_ref().is_some_and(Budget::allows_surge);
    let full = group.orphans > 0 && group.room == 0 && !can_surge;
    let mut named = state.occupied_slots().filter_map(|index| state.record(index));
    full || named.any(|record| record.revision != wanted.revision || !record.may_own())
}

/// True if a workload of the new revision is running but unproven. The deadline then keeps running.
fn is_tried(state: &GroupState, wanted: &RunNodeGroupSpec, now: Timestamp) -> bool {
    let runs =
        |one: &NodeRecord| one.revision == wanted.revision && one.may_run() && !one.is_cut_off();
    let observation = wanted.policy.update.observation;
    let proven = |one: &NodeRecord| {
        let observed = one.ready_since().is_some_and(|since| since.after(observation) <= now);
        observed && one.unproven_probe().is_none()
    };
    state.liveness_pending_at(wanted.revision) > 0
        || state.unsettled_as(wanted).any(|record| {
            let candidate = record.side(AttemptSide::Second).filter(|one| !proven(one));
            (runs(record) && !record.is_ready()) || candidate.is_some_and(runs)
        })
}
