//! Rules for an outdated node: its replacement, and the wait until then.
//!
//! A node is outdated if its revision is not its group's. `budget` picks the nodes whose turn it
//! is, and the others wait ([`awaited`]). At its turn, [`begin`] takes one of two ways:
//!
//! - With surge, a candidate starts beside the node. `surge` decides it, and its promotion marks
//!   the old node for deletion.
//! - Without, the node is deleted first. Once it is destroyed, [`next`] gives the slot's new
//!   attempt the desired revision.
//!
//! While the update cannot proceed, an old node that fails comes back at its old revision. So a
//! paused or failed update does not spread through repairs. So does one whose candidate is not
//! ready yet ([`covers_for_candidate`]).

use alloc::{boxed::Box, sync::Arc};

use super::budget::{Budget, Turn};
use crate::{
    desired::{GroupKind, LogicalNodeSpec, Policy, RunNodeGroupSpec, UpdateMode},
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

/// True if the outdated node of a service has a candidate that is still starting.
///
/// That candidate may never get ready. If it took over from a node that crashes, the slot would
/// serve nothing until the progress deadline. So the old node is repaired at its own revision.
pub(crate) fn covers_for_candidate(record: &NodeRecord, wanted: &RunNodeGroupSpec) -> bool {
    let Some(second) = &record.second else { return false };
    let candidate = &second.record;

    wanted.policy.kind == GroupKind::Service
        && wanted.policy.update.mode == UpdateMode::Rolling
        && record.revision != wanted.revision
        && candidate.revision == wanted.revision
        && candidate.is_live()
        && !candidate.is_ready()
}

/// Starts the replacement of an outdated node, if it is its turn.
pub(crate) fn begin(
    record: &NodeRecord,
    wanted: &RunNodeGroupSpec,
    group: &GroupContext<'_>,
) -> Option<Decision> {
    if record.revision == wanted.revision {
        return None;
    }

    let is_off = wanted.power.is_off(record.slot.index);
    match group.budget.as_ref().map_or(Turn::Delete, |budget| budget.turn(record, is_off)) {
        Turn::Delete => Some(Decision::Move(Transition::BeginDelete(DeleteReason::Replaced))),
        Turn::Surge => {
            let spec =
                group.shape.stamp(wanted, record.slot.clone(), record.born, record.next_ordinal());
            Some(Decision::Move(Transition::Candidate(Box::new(place::attempt(spec, None, group)))))
        }
        // The other rules go on looking after the node until its turn.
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
    if !group.keeps_revisions() && !covers_for_candidate(record, wanted) {
        return place::attempt(spec, Some(record), group);
    }

    // The old spec is taken as it was declared, because the new attempt is placed again.
    let policy = policy_for(record, wanted);
    let old =
        LogicalNodeSpec { spec: record.spec.declared(), revision: record.revision, policy, ..spec };
    place::attempt(old, Some(record), group)
}

/// The policy for a node: its group's, except that an outdated node keeps its own probes and hooks.
///
/// It could otherwise fail a probe that was written for the new workload.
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
    if record.revision == wanted.revision || covers_for_candidate(record, wanted) {
        return None;
    }

    // A live candidate is about to take over the slot, unless the update has stalled.
    if let Some(second) = &record.second
        && second.record.is_live()
        && !group.freeze.is_some_and(Freeze::is_stalled)
    {
        return Some(wait(Rule::AwaitCandidate(second.record.attempt.ordinal), None));
    }

    // A `recreate` update starts no new node while an old one is left.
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

    let until = match decision {
        Decision::Steady => None,
        // The timer is kept, so that the node still becomes stable on time.
        Decision::Wait(Reason { rung: Rule::Stabilising | Rule::Working, until }, _) => *until,
        Decision::Wait(..)
        | Decision::Start(_)
        | Decision::Command(_)
        | Decision::Hook(_)
        | Decision::Move(_) => return None,
    };
    if wanted?.revision == record.revision {
        return None;
    }

    if let Some(second) = record.second.as_deref().filter(|second| second.record.is_live()) {
        return Some(wait(Rule::AwaitCandidate(second.record.attempt.ordinal), until));
    }

    // The budget of a paused or stalled update names that as the reason.
    let turn = budget.waits();
    if group.freeze.is_some() {
        return Some(wait(turn, until));
    }

    // A node that would get no successor stays, and that says more than the wait for its turn.
    let obstacle = occupied(record, group).or_else(|| group.successor_blocked());
    Some(wait(obstacle.unwrap_or_else(|| turn.into()), until))
}
