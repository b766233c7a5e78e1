//! What the probes of a workload hold up, and when one of them ends its attempt.

use alloc::{boxed::Box, sync::Arc};

use super::decision::{Decision, GroupContext, wait};
use crate::{
    desired::{LogicalNodeSpec, ProbeKind},
    fold::{Transition, is_believed},
    hold::HoldCode,
    observed::{Freeze, NodeRecord},
    reconcile::explain::reason::Rule,
    redact::Redacted,
    time::Timestamp,
};

/// The wait for a probe to pass.
pub(crate) fn awaited(record: &NodeRecord, kind: ProbeKind) -> Rule {
    let said = record.trial(kind).map_or_else(Redacted::default, |trial| {
        trial.trouble.as_ref().unwrap_or(&trial.said).clone()
    });
    Rule::AwaitProbe(kind, record.verdict(kind), said)
}

/// A failing startup or liveness probe ends the attempt.
///
/// Where an update has stalled, its group keeps its hold: what would be held for too many signs waits for that one.
pub(crate) fn gives_up(
    record: &NodeRecord,
    group: &GroupContext<'_>,
    now: Timestamp,
) -> Option<Decision> {
    let kind = record.gives_up().filter(|_| record.deletion.is_none())?;
    let stalled = group.freeze.filter(|freeze| freeze.is_stalled() && kind == ProbeKind::Liveness);
    if let Some(freeze @ Freeze::Stalled(_)) = stalled.filter(|_| !is_believed(record, now)) {
        let state = group.observed.group(&group.name)?;
        let known = u32::try_from(state.len()).unwrap_or(u32::MAX);
        if state.recent_doubts_at(now) >= record.policy.mass_max(known) {
            return Some(wait(Rule::of_freeze(freeze), None));
        }
    }
    Some(Decision::Move(Transition::GiveUp(kind)))
}

/// A failing liveness probe that is declared no more is taken off its node, also of another revision: it would keep
/// the group held against the very change that mends it.
pub(crate) fn withdrawn(record: &NodeRecord, group: &GroupContext<'_>) -> Option<Decision> {
    let (hold, wanted) = (group.hold?, group.desired?);
    let sign = hold.code == HoldCode::MassUnhealthy && record.gives_up()? == ProbeKind::Liveness;
    if !sign || record.policy.probes.liveness == wanted.policy.probes.liveness {
        return None;
    }
    let mut policy = Arc::clone(&record.policy);
    Arc::make_mut(&mut policy).probes.liveness = None;
    let spec = group.shape.stamp(wanted, record.slot.clone(), record.born, record.attempt.ordinal);
    Some(Decision::Move(Transition::Retune(Box::new(LogicalNodeSpec { policy, ..spec }))))
}
