//! Replaces nodes that must leave their location, within the limits of the group's update policy.
//!
//! A node is given up only when its successor has a place. An update goes first, because it places
//! every node again anyway.

use alloc::{boxed::Box, collections::BTreeMap};

use super::{budget::excused, proof};
use crate::{
    desired::LogicalNodeSpec,
    fold::Transition,
    observed::{DeleteReason, NodeRecord},
    placement::{Request, has_data, misplaced, volume_elsewhere},
    reconcile::{
        node::{
            decision::{Decision, GroupContext, wait},
            rules,
        },
        wait::{PlaceWait, Wait},
    },
    time::Timestamp,
};

/// The decisions for the nodes that move in this pass, and for those that cannot.
pub(crate) fn decide(group: &mut GroupContext<'_>) -> BTreeMap<u32, Decision> {
    let mut moves = BTreeMap::new();
    let (shape, is_free) = (group.shape, group.budget.is_none() && group.hold.is_none());
    let known = group.placer.zip(group.desired).zip(group.observed.group(&group.name));
    let Some(((placer, wanted), state)) = known.filter(|_| is_free) else { return moves };
    let (count, update) = (wanted.count, &wanted.policy.update);
    let unavailable = wanted.count_on().saturating_sub(state.ready_within(count));
    let unavailable =
        unavailable.saturating_sub(excused(state, wanted, update.unavailable(count).max(1)));
    let may_surge = update.surge(count) > 0;
    let mut may_add = update.surge(count).saturating_sub(state.seconds());
    let mut may_take = update.unavailable(count).max(1).saturating_sub(unavailable);

    // A successor that is not proven yet counts as unavailable.
    if misplaced(shape, wanted, state).any(NodeRecord::is_ready) {
        group.unproven_moves = proof::of_moves(group.observed, shape, state, wanted);
        let unproven = u32::try_from(group.unproven_moves.len()).unwrap_or(u32::MAX);
        may_take = may_take.saturating_sub(unproven);
    }

    for record in misplaced(shape, wanted, state).filter(|record| is_idle(record)) {
        let (slot, serves) = (&record.slot, record.is_ready());
        let surges = serves && may_surge && !has_data(shape, record);
        let budget = if surges { &mut may_add } else { &mut may_take };
        // A volume is copied only once all its nodes are gone, and their successors wait for it.
        let follows_volume = volume_elsewhere(shape, &record.spec, record.spec.site()).is_some();
        if serves && *budget == 0 && !follows_volume {
            continue;
        }
        let request =
            Request { slot, spec: &wanted.spec, revision: wanted.revision, follows: None };
        let blocked = if follows_volume { None } else { group.successor_blocked() };
        let found = match blocked {
            Some(obstacle) => Err(obstacle),
            None => placer
                .place(request)
                .map_err(|answer| Wait::Place(PlaceWait::NoFit(answer.what)).into()),
        };
        let transition = match found {
            Err(obstacle) => {
                moves.insert(slot.index, wait(obstacle, None));
                continue;
            }
            Ok(spec) if surges => {
                let new = shape.stamp(wanted, slot.clone(), record.born, record.next_ordinal());
                Transition::Candidate(Box::new(LogicalNodeSpec { spec, ..new }))
            }
            Ok(_) => Transition::BeginDelete(DeleteReason::Replaced),
        };
        *budget = budget.saturating_sub(serves.into());
        // A move and a restart would each use the one node that may be unavailable.
        group.turns = 0;
        moves.insert(slot.index, Decision::Move(transition));
    }
    moves
}

/// True for a node with a lease and nothing else to wait for.
fn is_idle(record: &NodeRecord) -> bool {
    let is_free = record.hold.is_none() && record.second.is_none() && !record.is_open();
    is_free && record.outage().is_none() && record.is_live() && record.stage.lease().is_some()
}

/// Decides a slot of a group that has moves. A node that cannot move follows the usual rules.
pub(crate) fn or_rules(
    index: u32,
    record: Option<&NodeRecord>,
    group: &mut GroupContext<'_>,
    now: Timestamp,
) -> Decision {
    match group.moves.remove(&index) {
        Some(decision @ Decision::Move(_)) => decision,
        waits => match rules::decide(index, record, group, now) {
            Decision::Steady => waits.unwrap_or(Decision::Steady),
            decision @ (Decision::Wait(..)
            | Decision::Command(_)
            | Decision::Hook(_)
            | Decision::Start(_)
            | Decision::Move(_)) => decision,
        },
    }
}
