//! What a step must pass before it goes out: an update that stalled, the gates of its group, and room for its lease. What is live, deleting,
//! unresolved or unaccounted for never exceeds what may exist (D10, C4).

use super::{
    decision::{Decision, GroupContext, wait},
    reason::Rung,
};
use crate::{
    desired::HookPoint,
    effect::{CommandKind, NodeManagerCommand},
    observed::NodeRecord,
};

/// A new lease needs room: live, deleting and unaccounted ones never exceed the count (D10, C4).
pub(super) fn within_room(
    decision: Decision,
    record: &NodeRecord,
    group: &mut GroupContext<'_>,
) -> Decision {
    let Decision::Command(command) = &decision else { return decision };
    if command.kind() != CommandKind::CreateLease {
        return decision;
    }
    if let Some(taken) = occupied(record, group) {
        return wait(taken, None);
    }
    let Some(left) = group.room.checked_sub(1) else {
        return wait(group.one_too_many(0), None);
    };
    group.room = left;
    decision
}

/// A candidate's lease needs room beside the present ones: all together never exceed count and surge (D10).
pub(super) fn within_spare_room(
    decision: Decision,
    record: &NodeRecord,
    group: &mut GroupContext<'_>,
) -> Decision {
    let Decision::Command(command) = &decision else { return decision };
    if command.kind() != CommandKind::CreateLease {
        return decision;
    }
    if let Some(taken) = occupied(record, group) {
        return wait(taken, None);
    }
    let Some(left) = group.spare.checked_sub(1) else {
        let surge = group.desired.map_or(0, |d| d.policy.update.surge(d.count));
        return wait(group.one_too_many(surge), None);
    };
    group.spare = left;
    decision
}

/// Nothing is made under a name that something has which no record accounts for: its provider would refuse it, or two
/// would go by one name. Who has room elsewhere in the group keeps it (C4, R150).
pub(super) fn occupied(record: &NodeRecord, group: &GroupContext<'_>) -> Option<Rung> {
    let squatter = group.observed.group(&group.name)?.squatter(record)?;
    Some(Rung::Occupied(record.spec.provider.clone(), squatter.told()))
}

/// Nothing new is made of the revision of an update that stalled; what was made before goes on.
pub(super) fn past_freeze(
    decision: Decision,
    record: &NodeRecord,
    group: &GroupContext<'_>,
) -> Decision {
    let creates = matches!(decision, Decision::Command(NodeManagerCommand::CreateLease(_)));
    let stalled = group.freeze.filter(|freeze| freeze.is_stalled());
    let of_it = group.desired.is_some_and(|desired| desired.revision == record.revision);
    match stalled.filter(|_| creates && of_it) {
        Some(freeze) => wait(Rung::of_freeze(freeze), None),
        None => decision,
    }
}

/// A new lease and a start wait until the gates of the group are open; what runs is not touched (R167).
pub(super) fn past_gates(
    decision: Decision,
    record: &NodeRecord,
    group: &mut GroupContext<'_>,
) -> Decision {
    let gated = match &decision {
        Decision::Command(command) => match command.kind() {
            CommandKind::CreateLease | CommandKind::StartBootstrap => true,
            CommandKind::LookupEndpoint
            | CommandKind::BootstrapConvergenceObserved
            | CommandKind::CancelBootstrap
            | CommandKind::DestroyLease => false,
        },
        Decision::Hook(hook) => hook.point == HookPoint::PreStart,
        Decision::Steady | Decision::Wait(_) | Decision::Start(_) | Decision::Move(_) => false,
    };
    if !gated {
        return decision;
    }
    group.closed_to(record).map_or(decision, |rung| wait(rung, None))
}
