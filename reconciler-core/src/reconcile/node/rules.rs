//! The ladder: the first rung that fits a record decides.
//!
//! The order is the law: what is broken is not touched, what is under way is waited for, what is unknown is
//! looked for, what must go goes before anything new begins.

use alloc::{boxed::Box, format, sync::Arc};

use super::{
    admission::obstacle,
    decision::{Decision, GroupContext, wait},
    hooks,
    next_step::by_stage,
    probes,
    run_state::{finishes_stop, is_behind, powered, runs_again},
};
use crate::{
    desired::{LogicalNodeSpec, RunNodeGroupSpec},
    effect::Action,
    fold::Transition,
    hold::{Hold, HoldCode, forbids_everything},
    id::Uuid,
    observed::{AttemptSide, DeleteReason, NodeRecord, NodeStage},
    reconcile::{explain::reason::Rule, rollout::replace},
    redact::Redacted,
    time::Timestamp,
};

/// The next step of one node by itself, without its group's or provider's circumstances.
///
/// At most one comes back, a command or a hook: convergence happens across passes, not within one.
pub fn reconcile_node(
    record: &NodeRecord,
    desired: &LogicalNodeSpec,
    run: Uuid,
    now: Timestamp,
) -> Option<Action> {
    let differs = record.revision != desired.revision;
    let failed = matches!(record.stage, NodeStage::Failed { .. });
    if record.deletion.is_none() && (differs || failed) {
        return None;
    }
    match unresolved(record, now).unwrap_or_else(|| by_stage(record, run, now)) {
        Decision::Command(command) => Some(command.into()),
        Decision::Hook(hook) => Some(Action::Hook(hook)),
        Decision::Steady | Decision::Wait(_) | Decision::Start(_) | Decision::Move(_) => None,
    }
}

/// Decides the slot of one index.
pub(crate) fn decide(
    index: u32,
    record: Option<&NodeRecord>,
    group: &mut GroupContext<'_>,
    now: Timestamp,
) -> Decision {
    let wanted = group.wanted(index);
    let Some(record) = record else {
        return wanted.map_or(Decision::Steady, |wanted| Decision::Start(Arc::clone(wanted)));
    };
    let wanted = wanted.map(Arc::as_ref);
    debug_assert_eq!(record.settled, record.is_settled());
    // The two common cases first: a node that is as wanted rests, or is on its way up.
    if let Some(spec) = wanted
        && record.revision == spec.revision
        && is_treated_as(record, spec)
    {
        if record.settled && !spec.power.is_off(index) && !is_behind(record, spec) {
            return Decision::Steady;
        }
        if group.calm && is_rising(record) {
            debug_assert_eq!(first_that_fits(record, wanted, group, now), None);
            return next_step((record, AttemptSide::Present), group, now);
        }
    }
    let decision = first_that_fits(record, wanted, group, now)
        .unwrap_or_else(|| next_step((record, AttemptSide::Present), group, now));
    replace::awaited(&decision, record, wanted, group).unwrap_or(decision)
}

/// True for an attempt on its way up that has nothing but its stage: in a calm group no rung fits it.
fn is_rising(record: &NodeRecord) -> bool {
    let free = record.hold.is_none() && record.deletion.is_none() && !record.is_open();
    let unhurt = || {
        record.retry.is_none() && record.backoff.not_before.is_none() && record.gives_up().is_none()
    };
    match record.stage {
        NodeStage::New
        | NodeStage::LeaseCreated { .. }
        | NodeStage::EndpointKnown { .. }
        | NodeStage::BootstrapRunning { .. }
        | NodeStage::SwactorJoined { .. }
        | NodeStage::HandedOff { .. } => free && unhurt() && !record.is_told_to_stop(),
        NodeStage::LeaseRequested
        | NodeStage::Dormant { .. }
        | NodeStage::Failed { .. }
        | NodeStage::Destroyed { .. } => false,
    }
}

/// Tries each rung, and leaves the function with the first that decides. A chain of `or_else` would copy a whole
/// decision at every rung, also where there is none.
macro_rules! climb {
    ($($rung:expr,)+) => {
        $(if let Some(decision) = $rung {
            return Some(decision);
        })+
    };
}

fn first_that_fits(
    record: &NodeRecord,
    wanted: Option<&RunNodeGroupSpec>,
    group: &mut GroupContext<'_>,
    now: Timestamp,
) -> Option<Decision> {
    climb![
        forbidden(record),
        destroyed(record, wanted, group, now),
        group_held(record, wanted, group, now),
        begins_delete(record, wanted, group, now),
        unresolved(record, now),
        held_back(record, group, now),
        powered(record, wanted, group),
        finishes_stop(record),
        probes::gives_up(record, group, now),
    ];
    None
}

/// The step that the stage of an attempt asks for, or what stands in its way.
#[inline]
pub(crate) fn next_step(
    attempt: (&NodeRecord, AttemptSide),
    group: &mut GroupContext<'_>,
    now: Timestamp,
) -> Decision {
    let mut step = by_stage(attempt.0, group.shape.uuid, now);
    if let Some(rung) = obstacle(&step, attempt, group) {
        step = wait(rung, None);
    }
    step
}

fn is_treated_as(record: &NodeRecord, wanted: &RunNodeGroupSpec) -> bool {
    Arc::ptr_eq(&record.policy, &wanted.policy) || record.policy == wanted.policy
}

pub(crate) fn held(hold: &Hold) -> Decision {
    wait(Rule::Held(hold.code, hold.text.clone()), None)
}

/// Waits on the hold of a record. A crash loop that may be retried waits only until its next try.
#[inline]
fn held_unless_retry_is_due(
    record: &NodeRecord,
    group: &GroupContext<'_>,
    now: Timestamp,
) -> Option<Decision> {
    record.hold.as_ref()?;
    let hold = record.blocking_hold()?;
    let limited = group.shape.settings(&group.name).is_some_and(|settings| settings.limit_attempts);
    let index = record.slot.index;
    let wanted = group.wanted(index).filter(|wanted| !wanted.power.is_off(index));
    // A plan shows the slot as held whether or not a retry is due, so that its hash does not depend on the time.
    let retried = !group.observed.quiet
        && wanted.is_some_and(|wanted| record.may_retry(&wanted.policy, limited));
    match record.retry_at().filter(|_| retried) {
        Some(at) if at <= now => None,
        until => Some(wait(Rule::Held(hold.code, hold.text.clone()), until)),
    }
}

/// A record that is not to be trusted is not touched at all (D13, D11).
#[inline]
pub(crate) fn forbidden(record: &NodeRecord) -> Option<Decision> {
    if let Some(hold) = record.hold.as_deref().filter(|hold| forbids_everything(hold.code)) {
        return Some(held(hold));
    }
    let lost_request = matches!(record.stage, NodeStage::LeaseRequested)
        && record.pending.is_none()
        && record.ambiguity.is_none();
    let two_fates = record.pending.is_some() && record.ambiguity.is_some();
    let dead_and_busy = matches!(record.stage, NodeStage::Destroyed { .. })
        && (record.pending.is_some() || record.deletion.is_some());
    (lost_request || two_fates || dead_and_busy).then(|| contradicts_itself(record))
}

#[cold]
fn contradicts_itself(record: &NodeRecord) -> Decision {
    let text = format!("the record in stage {} contradicts itself", record.stage.name().as_str());
    let hold =
        Hold { code: HoldCode::Unrecognised, text: Redacted::new(&text), since: record.since };
    Decision::Move(Transition::Hold(hold))
}

/// Nothing is left of the attempt: its record goes, waits, or begins anew (R24, R33, R43).
fn destroyed(
    record: &NodeRecord,
    wanted: Option<&RunNodeGroupSpec>,
    group: &GroupContext<'_>,
    now: Timestamp,
) -> Option<Decision> {
    let NodeStage::Destroyed { .. } = record.stage else { return None };
    let Some(wanted) = wanted else {
        return Some(match &record.second {
            Some(second) => wait(Rule::AwaitSecondGone(second.record.attempt.ordinal), None),
            None => Decision::Move(Transition::Reap),
        });
    };
    if let Some(hold) = group.hold {
        return Some(wait(Rule::GroupHeld(hold.code), None));
    }
    if let Some(waits) = replace::awaits_others(record, wanted, group) {
        return Some(waits);
    }
    if let Some(frozen) = replace::frozen(record, wanted, group) {
        return Some(frozen);
    }
    // Another revision is a fresh start, and so is an operator's word to begin anew.
    let stays = group.keeps_revisions() || record.revision == wanted.revision;
    if stays && !is_behind(record, wanted) {
        if let Some(held) = held_unless_retry_is_due(record, group, now) {
            return Some(held);
        }
        if let Some(until) = record.backoff.not_before.filter(|at| *at > now) {
            return Some(backing_off(record, until));
        }
    }
    Some(Decision::Move(Transition::Restart(Box::new(replace::next(record, wanted, group)))))
}

pub(crate) fn backing_off(record: &NodeRecord, until: Timestamp) -> Decision {
    let attempts = record.policy.restart.attempts;
    wait(Rule::Backoff { failures: record.backoff.failures, attempts }, Some(until))
}

/// A held group takes no step; one that is to go altogether goes (D3). Waiting and looking go on.
pub(crate) fn group_held(
    record: &NodeRecord,
    wanted: Option<&RunNodeGroupSpec>,
    group: &GroupContext<'_>,
    now: Timestamp,
) -> Option<Decision> {
    let hold = group.hold?;
    let going = group.desired.is_none_or(|desired| desired.count == 0);
    if going && wanted.is_none() {
        return None;
    }
    unresolved(record, now)
        .or_else(|| probes::withdrawn(record, group))
        .or_else(|| Some(wait(Rule::GroupHeld(hold.code), None)))
}

/// What is unwanted, of another revision or failed is to go; an open outcome does not delay that mark.
fn begins_delete(
    record: &NodeRecord,
    wanted: Option<&RunNodeGroupSpec>,
    group: &mut GroupContext<'_>,
    now: Timestamp,
) -> Option<Decision> {
    if record.deletion.is_some() {
        return None;
    }
    let Some(wanted) = wanted else {
        // The records of a group that is no longer declared are all that knows its gates.
        if (record.may_run() || group.desired.is_none()) && !group.dependents().is_empty() {
            let rung = Rule::Dependents(Arc::clone(group.dependents()));
            return unresolved(record, now).or_else(|| Some(wait(rung, None)));
        }
        return Some(Decision::Move(Transition::BeginDelete(DeleteReason::Undesired)));
    };
    if matches!(record.stage, NodeStage::Failed { .. }) {
        return Some(Decision::Move(Transition::BeginDelete(DeleteReason::Failed)));
    }
    if let Some(turn) = replace::takes(record, wanted, group) {
        return Some(turn);
    }
    if let Some(again) = runs_again(record, wanted, group) {
        return match again {
            Decision::Wait(_) => unresolved(record, now).or(Some(again)),
            Decision::Steady
            | Decision::Command(_)
            | Decision::Hook(_)
            | Decision::Start(_)
            | Decision::Move(_) => Some(again),
        };
    }
    if !is_treated_as(record, wanted) && record.policy != replace::treatment(record, wanted) {
        return Some(replace::retune(record, wanted, group));
    }
    None
}

/// An effect on its way is waited for, an unknown outcome is looked for; both before anything else.
pub(crate) fn unresolved(record: &NodeRecord, now: Timestamp) -> Option<Decision> {
    if let Some(pending) = &record.pending {
        if now >= pending.deadline {
            return Some(Decision::Move(Transition::Expire));
        }
        return Some(wait(Rule::EffectPending(pending.command), Some(pending.deadline)));
    }
    let open = record.ambiguity.as_deref()?;
    Some(wait(Rule::Ambiguous(open.command), Some(open.look_at)))
}

/// What may hold a step back although the record is ready for it.
pub(crate) fn held_back(
    record: &NodeRecord,
    group: &GroupContext<'_>,
    now: Timestamp,
) -> Option<Decision> {
    if let Some(retry) = record.retry.as_deref().filter(|retry| retry.at > now) {
        let rung = Rule::Retry { tries: retry.tries, message: retry.message.clone() };
        return Some(wait(rung, Some(retry.at)));
    }
    if let Some(until) = group.observed.pause_of(&record.spec.provider, now) {
        return Some(wait(Rule::ProviderPaused, Some(until)));
    }
    if record.deletion.is_some() {
        // Cleanup waits for neither hold nor backoff, unless the cleanup itself is what a person has to mend.
        let refused = |hold: &&Hold| hold.code == HoldCode::CleanupRefused;
        let hold = record.hold.as_deref().filter(refused).filter(|_| record.retry.is_none());
        return hold.or_else(|| hooks::doubt(record)).map(held);
    }
    if let Some(held) = held_unless_retry_is_due(record, group, now) {
        return Some(held);
    }
    let new = matches!(record.stage, NodeStage::New);
    let until = record.backoff.not_before.filter(|at| new && *at > now)?;
    Some(backing_off(record, until))
}
