//! Rules for the slots of a scheduled job.
//!
//! Such a slot has a lease only during a run. Between runs it has no record, or a destroyed one
//! that keeps its attempt numbers and with them its logs apart. An attempt belongs to the run
//! whose number is its round, and once the run has begun it keeps its revision until the end.

use alloc::sync::Arc;

use super::{
    decision::{Decision, GroupContext},
    place,
};
use crate::{
    desired::{DesiredRunState, RunNodeGroupSpec},
    fold::Transition,
    observed::{DeleteReason, NodeRecord, NodeStage},
    reconcile::rollout::replace,
};

/// What a slot of a scheduled job needs.
pub(super) enum Need {
    /// This decision.
    Decided(Decision),
    /// The usual rules, as if its group were declared like this.
    Rules(RunNodeGroupSpec),
}

/// Decides the desired slot at `index`.
#[cold]
pub(super) fn need(
    index: u32,
    record: Option<&NodeRecord>,
    wanted: &Arc<RunNodeGroupSpec>,
    group: &GroupContext<'_>,
) -> Need {
    let open = group.observed.open_run(group.shape, &group.name, index);
    // A plan starts only the run that it asks for.
    let to_start = open.filter(|run| !group.observed.is_dry_run() || run.started.is_none());
    let in_round = |spec: &RunNodeGroupSpec, round| RunNodeGroupSpec {
        power: DesiredRunState::in_round(round),
        ..spec.clone()
    };
    let Some(record) = record else {
        return Need::Decided(to_start.map_or(Decision::Steady, |run| {
            Decision::Start(Arc::new(in_round(&place::first(index, wanted, group), run.number)))
        }));
    };
    let is_current = open.is_some_and(|run| run.number == record.round);
    if !is_current && record.is_destroyed() {
        let next = to_start.map(|run| Need::Rules(in_round(wanted, run.number)));
        return next.unwrap_or(Need::Decided(Decision::Steady));
    }
    if !is_current && record.deletion.is_none() {
        let has_failed = matches!(record.stage, NodeStage::Failed { .. });
        let reason = if has_failed { DeleteReason::Failed } else { DeleteReason::Rerun };
        return Need::Decided(Decision::Move(Transition::BeginDelete(reason)));
    }
    if is_current && record.revision != wanted.revision && !has_begun(record.round, group) {
        // The run may have waited for the very fix that the new revision brings.
        if record.is_destroyed() {
            return Need::Rules(in_round(wanted, record.round));
        }
        if record.deletion.is_none() {
            return Need::Decided(Decision::Move(Transition::BeginDelete(DeleteReason::Replaced)));
        }
    }
    Need::Rules(RunNodeGroupSpec {
        spec: record.spec.declared(),
        revision: record.revision,
        policy: replace::policy_for(record, wanted),
        ..in_round(wanted, record.round)
    })
}

/// True if a node of the run with the number `round` has, or may have had, a lease.
fn has_begun(round: u32, group: &GroupContext<'_>) -> bool {
    let records = group.observed.group(&group.name).into_iter().flat_map(|seen| seen.records());
    records.filter(|record| record.round == round).any(|record| {
        let has_none =
            matches!(record.stage, NodeStage::New | NodeStage::Destroyed { failure: None, .. });
        !has_none || record.is_open() || record.backoff.failures > 0
    })
}
