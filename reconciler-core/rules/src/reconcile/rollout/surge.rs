//! Rules for a slot's surge attempt. A candidate starts, passes its checks and is promoted; the
//! attempt that it replaced is then deleted.

use alloc::boxed::Box;

use super::replace::covers_for_candidate;
use crate::{
    desired::RunNodeGroupSpec,
    fold::Transition,
    limits,
    observed::{
        AttemptSide, DeleteReason, Freeze, MissingProof, NodeRecord, NodeStage, SurgeAttempt,
    },
    placement::is_misplaced,
    reconcile::{
        explain::reason::Rule,
        node::{
            decision::{Decision, GroupContext, wait},
            place, probes, rules, unreachable,
        },
    },
    time::Timestamp,
};

/// Decides the surge attempt of a slot.
pub(crate) fn decide(
    present: &NodeRecord,
    second: &SurgeAttempt,
    group: &mut GroupContext<'_>,
    now: Timestamp,
) -> Decision {
    let wanted = candidate_of(present, group);
    let record = &second.record;
    rules::forbidden(record)
        .or_else(|| destroyed(present, record, wanted, group, now))
        .or_else(|| unreachable::second(record, now))
        .or_else(|| rules::group_held(record, wanted, group, now))
        .or_else(|| takes_over(present, record, wanted, group))
        .or_else(|| begins_delete(record, wanted, group))
        .or_else(|| rules::unresolved(record, now))
        .or_else(|| rules::held_back(record, group, now))
        .or_else(|| probes::gives_up(record, group, now))
        .or_else(|| promotes(second, group, now))
        .unwrap_or_else(|| rules::next_step((record, AttemptSide::Second), group, now))
}

/// The group spec that a candidate should have, or `None` if the slot needs none, for example
/// because it is stopped.
fn candidate_of<'a>(
    present: &NodeRecord,
    group: &GroupContext<'a>,
) -> Option<&'a RunNodeGroupSpec> {
    let wanted = group.wanted(present.slot.index).map(AsRef::as_ref);
    wanted.filter(|_| !group.is_scheduled).filter(|wanted| {
        let goes =
            present.revision != wanted.revision || is_misplaced(group.shape, wanted, present);
        goes && !wanted.power.is_off(present.slot.index)
    })
}

/// Decides a destroyed surge attempt: its record is removed, waits, or starts a new attempt.
fn destroyed(
    present: &NodeRecord,
    record: &NodeRecord,
    wanted: Option<&RunNodeGroupSpec>,
    group: &GroupContext<'_>,
    now: Timestamp,
) -> Option<Decision> {
    let reap = Decision::Move(Transition::Reap);
    if !record.is_destroyed() {
        return None;
    }
    // If the current attempt is not ready either, the slot is replaced directly.
    let Some(wanted) = wanted.filter(|_| present.is_ready()) else { return Some(reap) };
    if let Some(hold) = group.hold {
        return Some(wait(Rule::GroupHeld(hold.code), None));
    }
    // An earlier attempt, such as a copy from a host that has returned, is no failed candidate. Only
    // the rules for moves and updates know whether the node may surge.
    let has_failed = matches!(record.stage, NodeStage::Destroyed { failure: Some(_), .. });
    let is_earlier = record.attempt.ordinal < present.attempt.ordinal
        && (present.revision == wanted.revision || !has_failed);
    if record.revision != wanted.revision || is_earlier {
        return Some(reap);
    }
    if let Some(freeze) = group.freeze {
        return Some(wait(Rule::of_freeze(freeze), None));
    }
    if let Some(hold) = &record.hold {
        return Some(rules::held(hold));
    }
    if let Some(until) = record.backoff.not_before.filter(|at| *at > now) {
        return Some(rules::backing_off(record, until));
    }
    let spec = group.shape.stamp(wanted, record.slot.clone(), present.born, present.next_ordinal());
    Some(Decision::Move(Transition::Restart(Box::new(place::attempt(spec, Some(record), group)))))
}

/// Promotes a ready candidate without further checks if the current attempt is destroyed.
fn takes_over(
    present: &NodeRecord,
    record: &NodeRecord,
    wanted: Option<&RunNodeGroupSpec>,
    group: &GroupContext<'_>,
) -> Option<Decision> {
    let wanted = wanted.filter(|_| !group.freeze.is_some_and(Freeze::is_stalled))?;
    if covers_for_candidate(present, wanted) {
        return None;
    }

    let takes = present.is_destroyed() && record.is_live() && record.revision == wanted.revision;
    takes.then_some(Decision::Move(Transition::Promote))
}

fn begins_delete(
    record: &NodeRecord,
    wanted: Option<&RunNodeGroupSpec>,
    group: &GroupContext<'_>,
) -> Option<Decision> {
    if record.deletion.is_some() {
        return None;
    }
    let go = |reason| Some(Decision::Move(Transition::BeginDelete(reason)));
    let Some(wanted) = wanted else { return go(DeleteReason::Undesired) };
    if matches!(record.stage, NodeStage::Failed { .. }) {
        return go(DeleteReason::Failed);
    }
    if record.revision != wanted.revision {
        return go(DeleteReason::Replaced);
    }
    if record.policy == wanted.policy {
        return None;
    }
    let spec = group.shape.stamp(wanted, record.slot.clone(), record.born, record.attempt.ordinal);
    Some(Decision::Move(Transition::Retune(Box::new(spec))))
}

/// The checks before a promotion, in order: joined, all probes passed, dependencies met, observed
/// for long enough, probed after that, and seen running by a fresh inspection.
fn promotes(
    second: &SurgeAttempt,
    group: &mut GroupContext<'_>,
    now: Timestamp,
) -> Option<Decision> {
    let record = &second.record;
    if record.deletion.is_some() {
        return None;
    }
    if let Some(freeze) = group.freeze.filter(|freeze| record.is_ready() && freeze.is_stalled()) {
        return Some(wait(Rule::of_freeze(freeze), None));
    }
    // A completed job has proven all it can, and no inspection would show it running.
    if record.is_completed() && record.may_complete() {
        return Some(Decision::Move(Transition::Promote));
    }
    if let Some(kind) = record.unproven_probe().filter(|_| record.stage.is_ready()) {
        return Some(wait(probes::awaited(record, kind), None));
    }
    let end = group.observed.observation_end(record)?;
    if let Some(closed) = group.unmet_dependencies(record) {
        return Some(wait(closed, None));
    }
    if let Some(until) = group.caution.trial_ends().max(Some(end)).filter(|at| *at > now) {
        return Some(wait(Rule::Observing, Some(until)));
    }
    // The gateways count errors also while no driver runs.
    let judged_until = record.ready_since()?.after(record.policy.update.observation);
    if judged_until > group.caution.observed_until(now) {
        return Some(wait(Rule::Observing, group.caution.wakes_at()));
    }
    if let Some(MissingProof::Probe(kind) | MissingProof::Pass(kind)) =
        group.observed.missing_proof(record)
    {
        return Some(wait(probes::awaited(record, kind), None));
    }
    let fresh = |at: &Timestamp| *at >= end && now.since(*at) <= limits::FRESH_LOOK;
    if second.seen.as_ref().is_some_and(fresh) {
        return Some(Decision::Move(Transition::Promote));
    }
    Some(wait(Rule::Verifying, second.look_at.filter(|at| *at > now)))
}
