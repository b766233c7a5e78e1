//! The rule list: the first rule that matches a record decides.
//!
//! The order matters. An inconsistent record is never touched, an effect in flight is awaited, an
//! unknown outcome is inspected, and deletion comes before anything new starts.

use alloc::{boxed::Box, format, sync::Arc};

use super::{
    admission::obstacle,
    decision::{Decision, GroupContext, wait},
    hooks, job,
    next_step::by_stage,
    place, probes,
    run_state::{finishes_stop, is_behind, powered, runs_again},
    scheduled::{self, Need},
    trials, unreachable,
};
use crate::{
    desired::{LogicalNodeSpec, RunNodeGroupSpec},
    effect::Action,
    fold::Transition,
    hold::{Hold, HoldCode, forbids_everything},
    id::Uuid,
    observed::{AttemptSide, DeleteReason, NodeRecord, NodeStage},
    reconcile::{deploy_jobs::stand_in, explain::reason::Rule, rollout::replace},
    redact::Redacted,
    time::Timestamp,
};

/// The next step of a single node, ignoring the state of its group and its provider.
///
/// Returns at most one command or hook: a node converges over several passes.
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
        Decision::Steady | Decision::Wait(..) | Decision::Start(_) | Decision::Move(_) => None,
    }
}

/// Decides the slot at `index`.
pub(crate) fn decide(
    index: u32,
    record: Option<&NodeRecord>,
    group: &mut GroupContext<'_>,
    now: Timestamp,
) -> Decision {
    let wanted = group.wanted(index);
    if let Some(wanted) = wanted.filter(|_| group.is_scheduled) {
        return decide_scheduled(index, record, wanted, group, now);
    }
    let Some(record) = record else {
        return wanted.map_or(Decision::Steady, |wanted| {
            Decision::Start(place::first(index, wanted, group))
        });
    };
    let wanted = wanted.map(Arc::as_ref);
    debug_assert_eq!(record.settled, record.is_settled());
    // Fast paths for the two common cases: an up-to-date node is steady or starting normally.
    if let Some(spec) = wanted
        && record.revision == spec.revision
        && has_policy_of(record, spec)
    {
        if record.settled && !spec.power.is_off(index) && !is_behind(record, spec) {
            return Decision::Steady;
        }
        if group.calm && is_starting_normally(record) {
            debug_assert_eq!(matching_rule(record, wanted, group, now), None);
            return next_step((record, AttemptSide::Present), group, now);
        }
    }
    let decision = matching_rule(record, wanted, group, now)
        .unwrap_or_else(|| next_step((record, AttemptSide::Present), group, now));
    replace::awaited(&decision, record, wanted, group).unwrap_or(decision)
}

#[cold]
fn decide_scheduled(
    index: u32,
    record: Option<&NodeRecord>,
    wanted: &Arc<RunNodeGroupSpec>,
    group: &mut GroupContext<'_>,
    now: Timestamp,
) -> Decision {
    if let Some(held) = record.and_then(forbidden) {
        return held;
    }
    let earlier = stand_in(group.observed, group.shape, &group.name).map(Arc::new);
    let wanted = earlier.as_ref().unwrap_or(wanted);
    match (scheduled::need(index, record, wanted, group), record) {
        (Need::Decided(decision), _) => decision,
        (Need::Rules(_), None) => Decision::Steady,
        (Need::Rules(wanted), Some(record)) => matching_rule(record, Some(&wanted), group, now)
            .unwrap_or_else(|| next_step((record, AttemptSide::Present), group, now)),
    }
}

/// True for an attempt that is starting without any trouble. In a calm group no rule matches it.
fn is_starting_normally(record: &NodeRecord) -> bool {
    let free = record.hold.is_none() && record.deletion.is_none() && !record.is_open();
    let free = free && record.outage.is_none() && record.job.is_none();
    let healthy = || {
        record.retry.is_none() && record.backoff.not_before.is_none() && record.gives_up().is_none()
    };
    match record.stage {
        NodeStage::New
        | NodeStage::LeaseCreated { .. }
        | NodeStage::EndpointKnown { .. }
        | NodeStage::BootstrapRunning { .. }
        | NodeStage::SwactorJoined { .. }
        | NodeStage::HandedOff { .. } => free && healthy() && !record.has_run_pre_stop(),
        NodeStage::LeaseRequested
        | NodeStage::Dormant { .. }
        | NodeStage::Failed { .. }
        | NodeStage::Destroyed { .. } => false,
    }
}

/// Returns the decision of the first rule that has one. A chain of `or_else` would copy a whole
/// decision at every rule, even when there is none.
macro_rules! first_match {
    ($($rule:expr,)+) => {
        $(if let Some(decision) = $rule {
            return Some(decision);
        })+
    };
}

fn matching_rule(
    record: &NodeRecord,
    wanted: Option<&RunNodeGroupSpec>,
    group: &mut GroupContext<'_>,
    now: Timestamp,
) -> Option<Decision> {
    first_match![
        forbidden(record),
        destroyed(record, wanted, group, now),
        unreachable::present(record, wanted, group, now),
        group_held(record, wanted, group, now),
        begins_delete(record, wanted, group, now),
        unresolved(record, now),
        held_back(record, group, now),
        job::decide(record, wanted, group, now),
        powered(record, wanted, group),
        finishes_stop(record),
        probes::gives_up(record, group, now),
    ];
    None
}

/// The next step for the attempt's stage, or the rule that blocks it.
#[inline]
pub(crate) fn next_step(
    attempt: (&NodeRecord, AttemptSide),
    group: &mut GroupContext<'_>,
    now: Timestamp,
) -> Decision {
    if group.placer.is_some()
        && let Some(decision) = place::before_create(attempt.0, group)
    {
        return decision;
    }
    let mut step = by_stage(attempt.0, group.shape.uuid, now);
    let of_job = job::obstacle(&step, attempt.0, group);
    if let Some(rule) = of_job.or_else(|| obstacle(&step, attempt, group)) {
        step = wait(rule, None);
    } else if attempt.0.spec.shape.gpus.is_some() {
        step = place::with_gpus(step, attempt.0, group);
    }
    step
}

fn has_policy_of(record: &NodeRecord, wanted: &RunNodeGroupSpec) -> bool {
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
    // A plan shows the slot as held whether or not a retry is due, so that its hash does not depend
    // on the time.
    let retried = !group.observed.is_dry_run()
        && wanted.is_some_and(|wanted| record.may_retry(&wanted.policy, limited));
    match record.retry_at().filter(|_| retried) {
        Some(at) if at <= now => None,
        until => Some(wait(Rule::Held(hold.code, hold.text.clone()), until)),
    }
}

/// An inconsistent or untrusted record is held and never touched.
#[inline]
pub(crate) fn forbidden(record: &NodeRecord) -> Option<Decision> {
    if let Some(hold) = record.hold.as_deref().filter(|hold| forbids_everything(hold.code)) {
        return Some(held(hold));
    }
    let lost_request = matches!(record.stage, NodeStage::LeaseRequested)
        && record.pending.is_none()
        && record.ambiguity.is_none();
    let pending_and_ambiguous = record.pending.is_some() && record.ambiguity.is_some();
    let destroyed_but_busy = matches!(record.stage, NodeStage::Destroyed { .. })
        && (record.pending.is_some() || record.deletion.is_some());
    (lost_request || pending_and_ambiguous || destroyed_but_busy).then(|| hold_inconsistent(record))
}

#[cold]
fn hold_inconsistent(record: &NodeRecord) -> Decision {
    let text = format!("the node's record is inconsistent in stage {}", record.stage.name().word());
    let hold =
        Hold { code: HoldCode::Unrecognised, text: Redacted::new(&text), since: record.since };
    Decision::Move(Transition::Hold(hold))
}

/// Decides a destroyed attempt: its record is removed, waits, or starts a new attempt.
fn destroyed(
    record: &NodeRecord,
    wanted: Option<&RunNodeGroupSpec>,
    group: &GroupContext<'_>,
    now: Timestamp,
) -> Option<Decision> {
    let NodeStage::Destroyed { .. } = record.stage else { return None };
    if let Some(waits) = unreachable::awaits_old_copy(record, wanted.is_some(), group) {
        return Some(waits);
    }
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
    // A new revision or a requested restart skips the hold and the backoff.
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
    if let NodeStage::Destroyed { failure: Some(failure), .. } = &record.stage
        && failure.class == crate::effect::FailureClass::Capacity
        && record.policy.kind == crate::desired::GroupKind::Job
    {
        return wait(
            crate::reconcile::Wait::Job(job::JobWait::Offer(failure.message.clone())),
            Some(until),
        );
    }
    let attempts = record.policy.restart.attempts;
    wait(Rule::Backoff { failures: record.backoff.failures, attempts }, Some(until))
}

/// A held group takes no steps, unless it is being removed entirely. Effects in flight are still
/// awaited and inspected.
pub(crate) fn group_held(
    record: &NodeRecord,
    wanted: Option<&RunNodeGroupSpec>,
    group: &GroupContext<'_>,
    now: Timestamp,
) -> Option<Decision> {
    let hold = group.hold?;
    let removed = group.desired.is_none_or(|desired| desired.count == 0);
    if removed && wanted.is_none() {
        return None;
    }
    unresolved(record, now)
        .or_else(|| probes::withdrawn(record, group))
        .or_else(|| Some(wait(Rule::GroupHeld(hold.code), None)))
}

/// Marks an undesired, outdated or failed attempt for deletion, even while an outcome is unknown.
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
        // Once a group is undeclared, only its records still know its dependencies.
        if (record.may_run() || group.desired.is_none()) && !group.dependents().is_empty() {
            let rule = Rule::Dependents(Arc::clone(group.dependents()));
            return unresolved(record, now).or_else(|| Some(wait(rule, None)));
        }
        return Some(Decision::Move(Transition::BeginDelete(DeleteReason::Undesired)));
    };
    if matches!(record.stage, NodeStage::Failed { .. }) {
        return Some(Decision::Move(Transition::BeginDelete(DeleteReason::Failed)));
    }
    if trials::keeps_result(record, group.shape) {
        return Some(trials::revise(record, wanted, group.shape));
    }
    // An update deletes an outdated node that is not ready at once, but this one may serve.
    if !group.observed.is_being_adopted(&record.slot, now)
        && let Some(turn) = replace::begin(record, wanted, group)
    {
        return Some(turn);
    }
    if let Some(again) = runs_again(record, wanted, group) {
        return match again {
            Decision::Wait(..) => unresolved(record, now).or(Some(again)),
            Decision::Steady
            | Decision::Command(_)
            | Decision::Hook(_)
            | Decision::Start(_)
            | Decision::Move(_) => Some(again),
        };
    }
    if !has_policy_of(record, wanted) && record.policy != replace::policy_for(record, wanted) {
        return Some(replace::retune(record, wanted, group));
    }
    None
}

/// Waits for an effect in flight, or for the inspection of an unknown outcome.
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

/// Delays a step for a retry, a rate limit, a hold or a backoff.
pub(crate) fn held_back(
    record: &NodeRecord,
    group: &GroupContext<'_>,
    now: Timestamp,
) -> Option<Decision> {
    if let Some(retry) = record.retry.as_deref().filter(|retry| retry.at > now) {
        let rule = Rule::Retry { tries: retry.tries, message: retry.message.clone() };
        return Some(wait(rule, Some(retry.at)));
    }
    if let Some(until) = group.observed.pause_of(&record.spec.provider, now) {
        return Some(wait(Rule::ProviderPaused, Some(until)));
    }
    if record.deletion.is_some() || record.is_releasing() {
        // Cleanup ignores holds and backoff, unless the hold is about the cleanup itself.
        let refused = |hold: &&Hold| hold.code == HoldCode::CleanupRefused;
        let hold = record.hold.as_deref().filter(refused).filter(|_| record.retry.is_none());
        return hold.or_else(|| hooks::unknown_outcome_hold(record)).map(held);
    }
    if let Some(held) = held_unless_retry_is_due(record, group, now) {
        return Some(held);
    }
    let new = matches!(record.stage, NodeStage::New);
    let until = record.backoff.not_before.filter(|at| new && *at > now)?;
    Some(backing_off(record, until))
}
