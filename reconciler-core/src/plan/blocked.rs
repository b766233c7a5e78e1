//! What a plan does not bring to its target, since a person or something that is not planned has to come first.

use alloc::collections::BTreeSet;

use super::step::PlanStep;
use crate::{
    desired::ClusterShape,
    id::LogicalNodeId,
    observed::ClusterState,
    reconcile::{Passage, Rule},
};

/// True for rungs that a fault-free future does not leave.
pub(super) fn is_blocking(rung: &Rule) -> bool {
    matches!(
        rung,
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

/// The slots that take steps and are left as they were in `state`: they did as they were asked, and are not blocked.
pub(super) fn did_as_asked<'s>(
    steps: &'s [PlanStep],
    state: &ClusterState,
    target: &ClusterShape,
) -> BTreeSet<&'s LogicalNodeId> {
    steps
        .iter()
        .map(|step| &step.slot)
        .filter(|slot| stays_as_it_was(slot, state, target))
        .collect()
}

/// True for a node that stays at its revision because the update of its group moves nothing.
fn stays_as_it_was(slot: &LogicalNodeId, state: &ClusterState, target: &ClusterShape) -> bool {
    let kept = state.record(slot).zip(target.wanted(slot));
    kept.is_some_and(|(record, wanted)| {
        let frozen = state.freeze(&slot.group, wanted.revision).is_some();
        let gated = || record.is_ready() && Passage::of(state, target, wanted).keeps_old(wanted);
        record.revision != wanted.revision && (frozen || gated())
    })
}
