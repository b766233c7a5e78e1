//! The checks before a step is dispatched: a stalled update, unmet dependencies, and the group's
//! size.
//!
//! Live, terminating, unresolved and orphaned resources together never exceed the allowed number.

use super::{
    decision::{Decision, GroupContext},
    exclusive, trials,
};
use crate::{
    desired::HookPoint,
    effect::CommandKind,
    id::ResourceId,
    observed::{AttemptSide, DeleteReason, NodeRecord},
    placement::volume_elsewhere,
    reconcile::{
        explain::reason::Rule,
        wait::{Obstacle, Wait},
    },
};

/// The rule that blocks `step` of the attempt on `side`, if any.
pub(crate) fn obstacle(
    step: &Decision,
    (record, side): (&NodeRecord, AttemptSide),
    group: &mut GroupContext<'_>,
) -> Option<Obstacle> {
    // Dependencies delay new leases and starts. They never affect a running workload.
    match step {
        Decision::Command(command) => match command.kind() {
            CommandKind::CreateLease => stalled(record, group)
                .map(Obstacle::from)
                .or_else(|| group.unmet_dependencies(record))
                .or_else(|| away_from_volume(record, group))
                .or_else(|| occupied(record, group))
                .or_else(|| behind_earlier_lease(record).map(Obstacle::from))
                .or_else(|| exclusive::taken(record, group).map(Obstacle::from))
                .or_else(|| trials::take_lease(group))
                .or_else(|| take_room(side, group).map(Obstacle::from)),
            CommandKind::StartBootstrap => before_start(record, group),
            CommandKind::LookupEndpoint
            | CommandKind::BootstrapConvergenceObserved
            | CommandKind::CancelBootstrap
            | CommandKind::DestroyLease => None,
        },
        Decision::Hook(hook) if hook.point == HookPoint::PreStart => before_start(record, group),
        Decision::Hook(_)
        | Decision::Steady
        | Decision::Wait(..)
        | Decision::Start(_)
        | Decision::Move(_) => None,
    }
}

fn before_start(record: &NodeRecord, group: &mut GroupContext<'_>) -> Option<Obstacle> {
    group
        .unmet_dependencies(record)
        .or_else(|| away_from_volume(record, group))
        .or_else(|| exclusive::lent(record, group).map(Obstacle::from))
        .or_else(|| trials::take_start(group))
}

/// Keeps an attempt off the old copy of a volume that has moved.
#[inline]
fn away_from_volume(record: &NodeRecord, group: &GroupContext<'_>) -> Option<Obstacle> {
    let volume = volume_elsewhere(group.shape, &record.spec, record.spec.site())?;
    Some(Wait::Resource { id: ResourceId::volume(volume), is_known: true }.into())
}

/// Reserves room for a lease, or returns the reason that there is none. Leases are limited to the
/// count, or to the count plus the surge when candidates are included.
fn take_room(side: AttemptSide, group: &mut GroupContext<'_>) -> Option<Rule> {
    let (room, surge) = match side {
        AttemptSide::Present => (&mut group.room, 0),
        AttemptSide::Second => {
            (&mut group.spare, group.desired.map_or(0, |d| d.policy.update.surge(d.count)))
        }
    };
    let Some(left) = room.checked_sub(1) else { return Some(group.no_room(surge)) };
    *room = left;
    None
}

/// Blocks a lease whose name an orphan has: the provider would refuse it, or create a duplicate.
/// Other slots of the group are not affected.
pub(crate) fn occupied(record: &NodeRecord, group: &GroupContext<'_>) -> Option<Obstacle> {
    let orphan = group.observed.group(&group.name)?.squatter(record)?;
    Some(Rule::Occupied(record.spec.provider.clone(), orphan.description()).into())
}

/// Blocks a lease while that of an earlier attempt is being removed from the same place. The earlier
/// one still has the slot's data, so the new one would start without it.
fn behind_earlier_lease(record: &NodeRecord) -> Option<Rule> {
    let earlier = &record.second.as_ref()?.record;
    let is_superseded = earlier.deletion?.reason == DeleteReason::Superseded;
    let is_here =
        earlier.spec.provider == record.spec.provider && earlier.spec.site() == record.spec.site();

    if !is_superseded || !is_here || earlier.is_destroyed() {
        return None;
    }
    Some(Rule::AwaitSecondGone(earlier.attempt.ordinal))
}

/// Blocks new leases at the revision of a stalled update. Existing ones continue.
fn stalled(record: &NodeRecord, group: &GroupContext<'_>) -> Option<Rule> {
    let freeze = group.freeze.filter(|freeze| freeze.is_stalled())?;
    (group.desired?.revision == record.revision).then(|| Rule::of_freeze(freeze))
}
