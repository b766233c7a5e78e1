//! Rules for an outdated node: its replacement, and the wait until then.
//!
//! `budget` picks the nodes whose turn it is, and `surge` decides their candidates.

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
            place,
        },
    },
};

/// Starts the replacement of an outdated node, if it is its turn.
pub(crate) fn begin(
    record: &NodeRecord,
    wanted: &RunNodeGroupSpec,
    group: &GroupContext<'_>,
) -> Option<Decision> {
    if record.revision == wanted.revision {
        return None;
    }
    let off = wanted.power.is_off(record.slot.index);
    match group.budget.as_ref().map_or(Turn::Delete, |budget| budget.turn(record, off)) {
        Turn::Delete => Some(Decision::Move(Transition::BeginDelete(DeleteReason::Replaced))),
        Turn::Surge => {
            let spec =
                group.shape.stamp(wanted, record.slot.clone(), record.born, record.next_ordinal());
            Some(Decision::Move(Transition::Candidate(Box::new(place::attempt(spec, None, group)))))
        }
        Turn::Wait => None,
    }
}

/// Blocks a new attempt at the desired revision while the update is stalled.
pub(crate) fn frozen(
    record: &NodeRecord,
    wanted: &RunNodeGroupSpec,
    group: &GroupContext<'_>,
) -> Option<Decision> {
    let freeze = group.freeze.filter(|freeze| freeze.is_stalled())?;
    (record.revision == wanted.revision).then(|| wait(Rule::of_freeze(freeze), None))
}

/// The spec of a slot's next attempt: the desired one, or the old one while the update cannot
/// proceed.
pub(crate) fn next(
    record: &NodeRecord,
    wanted: &RunNodeGroupSpec,
    group: &GroupContext<'_>,
) -> LogicalNodeSpec {
    let spec = group.shape.stamp(wanted, record.slot.clone(), record.born, record.next_ordinal());
    if !group.keeps_revisions() {
        return place::attempt(spec, Some(record), group);
    }
    let policy = policy_for(record, wanted);
    let old =
        LogicalNodeSpec { spec: record.spec.declared(), revision: record.revision, policy, ..spec };
    place::attempt(old, Some(record), group)
}

/// The policy for a node: its group's, except that an outdated node keeps its own probes and hooks.
pub(crate) fn policy_for(record: &NodeRecord, wanted: &RunNodeGroupSpec) -> Arc<Policy> {
    if record.revision == wanted.revision {
        return Arc::clone(&wanted.policy);
    }
    wanted.policy.with_own(&record.policy.probes, &record.policy.hooks)
}

/// Gives a node its current policy and restart round.
pub(crate) fn retune(
    record: &NodeRecord,
    wanted: &RunNodeGroupSpec,
    group: &GroupContext<'_>,
) -> Decision {
    let spec = group.shape.stamp(wanted, record.slot.clone(), record.born, record.attempt.ordinal);
    let spec = LogicalNodeSpec { policy: policy_for(record, wanted), ..spec };
    Decision::Move(Transition::Retune(Box::new(spec)))
}

/// Delays the successor of a destroyed outdated node, for its candidate or for other old nodes.
pub(crate) fn awaits_others(
    record: &NodeRecord,
    wanted: &RunNodeGroupSpec,
    group: &GroupContext<'_>,
) -> Option<Decision> {
    if record.revision == wanted.revision {
        return None;
    }
    let second = record.second.as_deref().map(|second| &second.record);
    // A stalled update does not promote its candidate, so do not wait for it.
    let may_promote = !group.freeze.is_some_and(Freeze::is_stalled);
    if let Some(live) = second.filter(|second| may_promote && second.is_live()) {
        return Some(wait(Rule::AwaitCandidate(live.attempt.ordinal), None));
    }
    group.budget.as_ref().and_then(Budget::awaits_others).map(|rule| wait(rule, None))
}

/// Reports an idle outdated node as waiting for its turn or for its candidate.
pub(crate) fn awaited(
    decision: &Decision,
    record: &NodeRecord,
    wanted: Option<&RunNodeGroupSpec>,
    group: &mut GroupContext<'_>,
) -> Option<Decision> {
    let budget = group.budget.as_ref()?;
    let idle = matches!(
        decision,
        Decision::Steady
            | Decision::Wait(Reason { rung: Rule::Stabilising | Rule::Working, .. }, _)
    );
    let outdated = wanted.is_some_and(|wanted| wanted.revision != record.revision);
    let waits = (idle && outdated).then(|| budget.waits())?.into();
    let until = match decision {
        Decision::Wait(reason, _) => reason.until,
        Decision::Steady
        | Decision::Start(_)
        | Decision::Command(_)
        | Decision::Hook(_)
        | Decision::Move(_) => None,
    };
    let live = record.second.as_deref().filter(|second| second.record.is_live());
    let obstacle = match live {
        Some(second) => Rule::AwaitCandidate(second.record.attempt.ordinal).into(),
        None if group.freeze.is_some() => waits,
        None => occupied(record, group).or_else(|| group.successor_blocked()).unwrap_or(waits),
    };
    Some(wait(obstacle, until))
}
