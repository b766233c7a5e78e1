//! What a step must pass before it goes out: an update that stalled, the gates of its group, and room for its lease. What is live, deleting,
//! unresolved or unaccounted for never exceeds what may exist (D10, C4).

use super::decision::{Decision, GroupContext};
use crate::{
    desired::HookPoint,
    effect::CommandKind,
    observed::{AttemptSide, NodeRecord},
    reconcile::explain::reason::Rule,
};

/// What keeps `step` of the attempt on `side` from going out, if anything does.
pub(crate) fn obstacle(
    step: &Decision,
    (record, side): (&NodeRecord, AttemptSide),
    group: &mut GroupContext<'_>,
) -> Option<Rule> {
    // A new lease and a start wait until the gates of the group are open; what runs is not touched (R167).
    match step {
        Decision::Command(command) => match command.kind() {
            CommandKind::CreateLease => stalled(record, group)
                .or_else(|| group.closed_to(record))
                .or_else(|| occupied(record, group))
                .or_else(|| take_room(side, group)),
            CommandKind::StartBootstrap => group.closed_to(record),
            CommandKind::LookupEndpoint
            | CommandKind::BootstrapConvergenceObserved
            | CommandKind::CancelBootstrap
            | CommandKind::DestroyLease => None,
        },
        Decision::Hook(hook) if hook.point == HookPoint::PreStart => group.closed_to(record),
        Decision::Hook(_)
        | Decision::Steady
        | Decision::Wait(_)
        | Decision::Start(_)
        | Decision::Move(_) => None,
    }
}

/// Takes room for a lease, or says why there is none: live, deleting and unaccounted ones never exceed the count, nor
/// with the candidates count and surge (D10, C4).
fn take_room(side: AttemptSide, group: &mut GroupContext<'_>) -> Option<Rule> {
    let (room, surge) = match side {
        AttemptSide::Present => (&mut group.room, 0),
        AttemptSide::Second => {
            (&mut group.spare, group.desired.map_or(0, |d| d.policy.update.surge(d.count)))
        }
    };
    let Some(left) = room.checked_sub(1) else { return Some(group.one_too_many(surge)) };
    *room = left;
    None
}

/// Nothing is made under a name that something has which no record accounts for: its provider would refuse it, or two
/// would go by one name. Who has room elsewhere in the group keeps it (C4, R150).
pub(crate) fn occupied(record: &NodeRecord, group: &GroupContext<'_>) -> Option<Rule> {
    let squatter = group.observed.group(&group.name)?.squatter(record)?;
    Some(Rule::Occupied(record.spec.provider.clone(), squatter.told()))
}

/// Nothing new is made of the revision of an update that stalled; what was made before goes on.
fn stalled(record: &NodeRecord, group: &GroupContext<'_>) -> Option<Rule> {
    let freeze = group.freeze.filter(|freeze| freeze.is_stalled())?;
    (group.desired?.revision == record.revision).then(|| Rule::of_freeze(freeze))
}
