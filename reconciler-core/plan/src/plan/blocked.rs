//! Finds the slots that a plan cannot bring to their target, because they wait for an operator or
//! for something outside the plan.

use alloc::collections::BTreeSet;

use super::step::PlanStep;
use crate::{
    desired::ClusterShape,
    id::LogicalNodeId,
    observed::ClusterState,
    reconcile::{DependencyStatus, Rule, Wait},
    util::tree::CollectTree as _,
};

/// True for rules that keep applying even if every effect succeeds.
pub(super) fn is_blocking(rule: &Rule, wait: Option<&Wait>) -> bool {
    matches!(wait, Some(Wait::Host(_)))
        || matches!(
            rule,
            Rule::Held(..)
                | Rule::GroupHeld(_)
                | Rule::Ambiguous(_)
                | Rule::EffectPending(_)
                | Rule::Overshoot { .. }
                | Rule::Occupied(..)
                | Rule::Gate(_)
                | Rule::Dependents(_)
                | Rule::Turn { .. }
                | Rule::UpdatePaused
                | Rule::AwaitTurn { .. }
                | Rule::AwaitOthersGone { .. }
                | Rule::AwaitCandidate(_)
                | Rule::AwaitSecondGone(_)
        )
}

/// The slots that take steps and keep their old revision in `state`. They did what was requested,
/// so they are not reported as blocked.
pub(super) fn finished_at_old_revision<'s>(
    steps: &'s [PlanStep],
    state: &ClusterState,
    target: &ClusterShape,
) -> BTreeSet<&'s LogicalNodeId> {
    steps
        .iter()
        .map(|step| &step.slot)
        .filter(|slot| keeps_old_revision(slot, state, target))
        .collect_tree()
}

/// True if a node keeps its revision because its group's update cannot proceed.
fn keeps_old_revision(slot: &LogicalNodeId, state: &ClusterState, target: &ClusterShape) -> bool {
    let kept = state.record(slot).zip(target.wanted(slot));
    kept.is_some_and(|(record, wanted)| {
        let frozen = state.freeze(&slot.group, wanted.revision).is_some();
        let gated =
            || record.is_ready() && DependencyStatus::of(state, target, wanted).keeps_old(wanted);
        record.revision != wanted.revision && (frozen || gated())
    })
}
