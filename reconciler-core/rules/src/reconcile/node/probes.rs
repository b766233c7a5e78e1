//! Rules for probes: waiting for one to pass, and ending an attempt when one fails.

use alloc::{boxed::Box, sync::Arc};

use super::decision::{Decision, GroupContext, wait};
use crate::{
    desired::{LogicalNodeSpec, ProbeKind},
    fold::{Transition, is_confirmed},
    hold::HoldCode,
    observed::{Freeze, NodeRecord, ProbeAnswer},
    reconcile::explain::reason::Rule,
    redact::Redacted,
    time::Timestamp,
};

/// The rule for a node that waits for a probe to pass.
pub(crate) fn awaited(record: &NodeRecord, kind: ProbeKind) -> Rule {
    let message = match record.probe_status(kind) {
        // The probe has passed since its last failure.
        Some(status) if status.knows(&ProbeAnswer::Passed) => Redacted::default(),
        Some(status) => status.trouble.as_ref().unwrap_or(&status.said).clone(),
        None => Redacted::default(),
    };
    Rule::AwaitProbe(kind, record.verdict(kind), message)
}

/// Ends the attempt if its startup or liveness probe fails.
///
/// A group has only one hold. If its update has stalled, a failure that would trip the circuit
/// breaker waits on that hold instead.
pub(crate) fn gives_up(
    record: &NodeRecord,
    group: &GroupContext<'_>,
    now: Timestamp,
) -> Option<Decision> {
    let kind = record.gives_up().filter(|_| record.deletion.is_none())?;
    let stalled = group.freeze.filter(|freeze| freeze.is_stalled() && kind == ProbeKind::Liveness);
    if let Some(freeze @ Freeze::Stalled(_)) = stalled.filter(|_| !is_confirmed(record, now)) {
        let state = group.observed.group(&group.name)?;
        let known = u32::try_from(state.len()).unwrap_or(u32::MAX);
        if state.recent_doubts_at(now) >= record.policy.mass_max(known) {
            return Some(wait(Rule::of_freeze(freeze), None));
        }
    }
    Some(Decision::Move(Transition::GiveUp(kind)))
}

/// Removes a failing liveness probe that is no longer declared, even from an outdated node.
/// Otherwise the probe would keep the group held and block the change that fixes it.
pub(crate) fn withdrawn(record: &NodeRecord, group: &GroupContext<'_>) -> Option<Decision> {
    let (hold, wanted) = (group.hold?, group.desired?);
    let trips_breaker =
        hold.code == HoldCode::MassUnhealthy && record.gives_up()? == ProbeKind::Liveness;
    if !trips_breaker || record.policy.probes.liveness == wanted.policy.probes.liveness {
        return None;
    }
    let mut policy = Arc::clone(&record.policy);
    Arc::make_mut(&mut policy).probes.liveness = None;
    let spec = group.shape.stamp(wanted, record.slot.clone(), record.born, record.attempt.ordinal);
    Some(Decision::Move(Transition::Retune(Box::new(LogicalNodeSpec { policy, ..spec }))))
}
