//! A node of another revision: its turn to give way, and what it waits for until then (D10).
//!
//! Which nodes have a turn is the budget's; what becomes of a candidate stands in `second`.

use alloc::{boxed::Box, sync::Arc};

use super::budget::{Budget, Turn};
use crate::{
    desired::{LogicalNodeSpec, Policy, RunNodeGroupSpec},
    fold::Transition,
    observed::{DeleteReason, Freeze, NodeRecord},
    reconcile::{
        explain::reason::{Reason, Rule},
        node::{
            admission::occupied,
            decision::{Decision, GroupContext, wait},
        },
    },
};

/// What a node of another revision does, if it has its turn.
pub(crate) fn takes(
    record: &NodeRecord,
    wanted: &RunNodeGroupSpec,
    group: &GroupContext<'_>,
) -> Option<Decision> {
    if record.revision == wanted.revision {
        return None;
    }
    let off = wanted.power.is_off(record.slot.index);
    match group.budget.as_ref().map_or(Turn::Goes, |budget| budget.turn(record, off)) {
        Turn::Goes => Some(Decision::Move(Transition::BeginDelete(DeleteReason::Replaced))),
        Turn::Beside => {
            let spec =
                group.shape.stamp(wanted, record.slot.clone(), record.born, record.next_ordinal());
            Some(Decision::Move(Transition::Candidate(Box::new(spec))))
        }
        Turn::Waits => None,
    }
}

/// Why nothing of the wanted revision follows where an attempt of it is gone: its update stalled.
pub(crate) fn frozen(
    record: &NodeRecord,
    wanted: &RunNodeGroupSpec,
    group: &GroupContext<'_>,
) -> Option<Decision> {
    let freeze = group.freeze.filter(|freeze| freeze.is_stalled())?;
    (record.revision == wanted.revision).then(|| wait(Rule::of_freeze(freeze), None))
}

/// What the next attempt of a slot is to be: what is wanted, or what the slot was while its update moves nothing.
pub(crate) fn next(
    record: &NodeRecord,
    wanted: &RunNodeGroupSpec,
    group: &GroupContext<'_>,
) -> LogicalNodeSpec {
    let spec = group.shape.stamp(wanted, record.slot.clone(), record.born, record.next_ordinal());
    if !group.keeps_revisions() {
        return spec;
    }
    let policy = treatment(record, wanted);
    LogicalNodeSpec { spec: Arc::clone(&record.spec), revision: record.revision, policy, ..spec }
}

/// How a node is to be treated: as its group says, but the probes and hooks of another revision do not fit it (C10).
pub(crate) fn treatment(record: &NodeRecord, wanted: &RunNodeGroupSpec) -> Arc<Policy> {
    if record.revision == wanted.revision {
        return Arc::clone(&wanted.policy);
    }
    wanted.policy.with_own(&record.policy.probes, &record.policy.hooks)
}

/// Has a node take over its treatment, and the present round.
pub(crate) fn retune(
    record: &NodeRecord,
    wanted: &RunNodeGroupSpec,
    group: &GroupContext<'_>,
) -> Decision {
    let spec = group.shape.stamp(wanted, record.slot.clone(), record.born, record.attempt.ordinal);
    let spec = LogicalNodeSpec { policy: treatment(record, wanted), ..spec };
    Decision::Move(Transition::Retune(Box::new(spec)))
}

/// Why nothing follows yet where nothing of the old revision is left.
pub(crate) fn awaits_others(
    record: &NodeRecord,
    wanted: &RunNodeGroupSpec,
    group: &GroupContext<'_>,
) -> Option<Decision> {
    if record.revision == wanted.revision {
        return None;
    }
    let second = record.second.as_deref().map(|second| &second.record);
    // While an update is stalled its candidate does not take over, so nothing waits for that.
    let comes = !group.freeze.is_some_and(Freeze::is_stalled);
    if let Some(live) = second.filter(|second| comes && second.is_live()) {
        return Some(wait(Rule::AwaitCandidate(live.attempt.ordinal), None));
    }
    group.budget.as_ref().and_then(Budget::awaits_others).map(|rung| wait(rung, None))
}

/// A node of another revision that has nothing to do waits for its turn, or for the candidate beside it.
pub(crate) fn awaited(
    decision: &Decision,
    record: &NodeRecord,
    wanted: Option<&RunNodeGroupSpec>,
    group: &mut GroupContext<'_>,
) -> Option<Decision> {
    let budget = group.budget.as_ref()?;
    let idle = matches!(
        decision,
        Decision::Steady | Decision::Wait(Reason { rung: Rule::Stabilising | Rule::Working, .. })
    );
    let outdated = wanted.is_some_and(|wanted| wanted.revision != record.revision);
    let waits = (idle && outdated).then(|| budget.waits())?;
    let until = match decision {
        Decision::Wait(reason) => reason.until,
        Decision::Steady
        | Decision::Start(_)
        | Decision::Command(_)
        | Decision::Hook(_)
        | Decision::Move(_) => None,
    };
    let live = record.second.as_deref().filter(|second| second.record.is_live());
    let rung = match live {
        Some(second) => Rule::AwaitCandidate(second.record.attempt.ordinal),
        None if group.freeze.is_some() => waits,
        None => occupied(record, group).or_else(|| group.unfollowed()).unwrap_or(waits),
    };
    Some(wait(rung, until))
}
