//! The rules for the current attempt of a slot. The first rule that matches its record decides.
//!
//! [`decide`] is the entry point, and [`matching_rule`] is the list. A rule returns `None` if it
//! does not concern the record. If none matches, [`next_step`] takes the node towards its next
//! stage; `next_step.rs` lists the stages.
//!
//! A node that crashes gets these decisions, one in each pass:
//!
//! 1. [`begins_delete`] marks the failed attempt for deletion.
//! 2. [`next_step`] destroys its lease, and [`unresolved`] waits for the result.
//! 3. [`next_step`] marks the attempt as destroyed.
//! 4. [`destroyed`] waits for the backoff, if there is one, and starts the slot's next attempt.
//!
//! # Guarantees
//!
//! These follow from the order of the list:
//!
//! - An inconsistent or untrusted record is held, and gets no other step.
//! - An attempt gets no command while its last one is in flight or has an unknown outcome.
//! - An attempt that is marked for deletion is only cleaned up. It never starts again.
//!
//! # Assumptions
//!
//! Each slot is decided once in a pass. A decision can use up part of the [`GroupContext`], such as
//! the room for a lease, so the slots that come first get it.

use alloc::{boxed::Box, format, sync::Arc};

use super::{
    admission::obstacle,
    decision::{Decision, GroupContext, wait},
    hooks, job,
    next_step::by_stage,
    place, probes,
    run_state::{finishes_stop, is_behind, lengthens_stop, powered, runs_again},
    scheduled::{self, Need},
    trials, unreachable,
};
use crate::{
    desired::{GroupKind, LogicalNodeSpec, RunNodeGroupSpec},
    effect::{Action, FailureClass},
    fold::Transition,
    hold::{Hold, HoldCode, forbids_everything},
    id::Uuid,
    observed::{AttemptSide, DeleteReason, NodeRecord, NodeStage},
    reconcile::{Wait, deploy_jobs::stand_in, explain::reason::Rule, rollout::replace},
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
    // Such a record must first be marked for deletion. That is a transition, not a command.
    let is_outdated = record.revision != desired.revision;
    let has_failed = matches!(record.stage, NodeStage::Failed { .. });
    if record.deletion.is_none() && (is_outdated || has_failed) {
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
    if group.is_scheduled
        && let Some(wanted) = wanted
    {
        return decide_scheduled(index, record, wanted, group, now);
    }

    let Some(record) = record else {
        let Some(wanted) = wanted else { return Decision::Steady };
        return Decision::Start(place::first(index, wanted, group));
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

    // An outdated node that has nothing to do is not steady: it waits for its replacement.
    replace::awaited(&decision, record, wanted, group).unwrap_or(decision)
}

/// Decides a desired slot of a scheduled job, which has a node only during a run.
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

    // Until the migration of its release has completed, the job's new code would meet the old
    // schema.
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
///
/// A new rule that can match such an attempt needs a condition here, or the fast path skips it.
fn is_starting_normally(record: &NodeRecord) -> bool {
    match record.stage {
        NodeStage::New
        | NodeStage::LeaseCreated { .. }
        | NodeStage::EndpointKnown { .. }
        | NodeStage::BootstrapRunning { .. }
        | NodeStage::SwactorJoined { .. }
        | NodeStage::HandedOff { .. } => {}
        NodeStage::LeaseRequested
        | NodeStage::Dormant { .. }
        | NodeStage::Failed { .. }
        | NodeStage::Destroyed { .. } => return false,
    }

    record.hold.is_none()
        && record.deletion.is_none()
        && !record.is_open()
        && record.outage.is_none()
        && record.job.is_none()
        && record.retry.is_none()
        && record.backoff.not_before.is_none()
        && record.gives_up().is_none()
        && !record.has_run_pre_stop()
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

/// The rule list. `wanted` is `None` if the slot is no longer desired.
fn matching_rule(
    record: &NodeRecord,
    wanted: Option<&RunNodeGroupSpec>,
    group: &mut GroupContext<'_>,
    now: Timestamp,
) -> Option<Decision> {
    first_match![
        // No other rule may act on a record that cannot be trusted.
        forbidden(record),
        // The attempt is over, so the rules below have nothing to act on.
        destroyed(record, wanted, group, now),
        // A node on an unreachable host is unknown, not gone.
        unreachable::present(record, wanted, group, now),
        group_held(record, wanted, group, now),
        // Marking a record calls no provider, so it need not wait for an open step.
        begins_delete(record, wanted, group, now),
        // One step at a time: no command follows until the outcome of the last one is known.
        unresolved(record, now),
        held_back(record, group, now),
        // Nothing delays the attempt, so the remaining rules may give it a command.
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
    (record, side): (&NodeRecord, AttemptSide),
    group: &mut GroupContext<'_>,
    now: Timestamp,
) -> Decision {
    // An attempt needs a location with room before it can ask for a lease.
    if group.placer.is_some()
        && let Some(decision) = place::before_create(record, group)
    {
        return decision;
    }

    let mut step = by_stage(record, group.shape.uuid, now);

    // `obstacle` reserves room for a lease that it admits, so a job's own reasons are asked first.
    let job_obstacle = job::obstacle(&step, record, group);
    if let Some(rule) = job_obstacle.or_else(|| obstacle(&step, (record, side), group)) {
        step = wait(rule, None);
    } else if record.spec.shape.gpus.is_some() {
        step = place::with_gpus(step, record, group);
    }

    step
}

/// True if the record has its group's policy. They usually share it, which saves the comparison.
fn has_policy_of(record: &NodeRecord, wanted: &RunNodeGroupSpec) -> bool {
    Arc::ptr_eq(&record.policy, &wanted.policy) || record.policy == wanted.policy
}

/// Waits on `hold`, without a timer.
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
    let hold = record.blocking_hold()?;

    let limited = group.shape.settings(&group.name).is_some_and(|settings| settings.limit_attempts);
    let index = record.slot.index;
    let wanted = group.wanted(index).filter(|wanted| !wanted.power.is_off(index));
    let may_retry = wanted.is_some_and(|wanted| record.may_retry(&wanted.policy, limited));

    // A plan shows the slot as held whether or not a retry is due, so that its hash does not depend
    // on the time.
    if !may_retry || group.observed.is_dry_run() {
        return Some(held(hold));
    }

    match record.retry_at() {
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

    // In each of these cases the record contradicts itself, so any step would be a guess.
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

    // An earlier attempt may still run on a host that cannot be reached.
    if let Some(waits) = unreachable::awaits_old_copy(record, wanted.is_some(), group) {
        return Some(waits);
    }

    let Some(wanted) = wanted else {
        return Some(match &record.second {
            // The surge attempt is stored in this record, and its lease would be forgotten with it.
            Some(second) => wait(Rule::AwaitSecondGone(second.record.attempt.ordinal), None),
            None => Decision::Move(Transition::Reap),
        });
    };

    // The slot needs a new attempt. Its group or the group's update may delay that.
    if let Some(hold) = group.hold {
        return Some(wait(Rule::GroupHeld(hold.code), None));
    }
    if let Some(waits) = replace::awaits_others(record, wanted, group) {
        return Some(waits);
    }
    if let Some(frozen) = replace::frozen(record, wanted, group) {
        return Some(frozen);
    }

    // So may its own failures. A new revision or a requested restart starts without those, and
    // skips the hold and the backoff.
    let keeps_revision = record.revision == wanted.revision
        || group.keeps_revisions()
        || replace::covers_for_candidate(record, wanted);
    if keeps_revision && !is_behind(record, wanted) {
        if let Some(held) = held_unless_retry_is_due(record, group, now) {
            return Some(held);
        }
        if let Some(until) = record.backoff.not_before.filter(|at| *at > now) {
            return Some(backing_off(record, until));
        }
    }

    Some(Decision::Move(Transition::Restart(Box::new(replace::next(record, wanted, group)))))
}

/// Waits for the end of the slot's backoff.
pub(crate) fn backing_off(record: &NodeRecord, until: Timestamp) -> Decision {
    // A job that found no machine is shown as waiting for an offer, and not as failing.
    if let NodeStage::Destroyed { failure: Some(failure), .. } = &record.stage
        && failure.class == FailureClass::Capacity
        && record.policy.kind == GroupKind::Job
    {
        return wait(Wait::Job(job::JobWait::Offer(failure.message.clone())), Some(until));
    }

    let attempts = record.policy.restart.attempts;
    wait(Rule::Backoff { failures: record.counted_failures(), attempts }, Some(until))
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

    // Removing a whole group is how an operator gets out of any hold.
    let is_removed = group.desired.is_none_or(|desired| desired.count == 0);
    if is_removed && wanted.is_none() {
        return None;
    }

    unresolved(record, now)
        .or_else(|| probes::withdrawn(record, group))
        .or_else(|| Some(wait(Rule::GroupHeld(hold.code), None)))
}

/// Marks an undesired, outdated or failed attempt for deletion, even while an outcome is unknown.
/// An attempt that stays gets its group's current policy.
fn begins_delete(
    record: &NodeRecord,
    wanted: Option<&RunNodeGroupSpec>,
    group: &mut GroupContext<'_>,
    now: Timestamp,
) -> Option<Decision> {
    if record.deletion.is_some() {
        return None;
    }

    if let Some(retune) = lengthens_stop(record, group) {
        return Some(retune);
    }

    let Some(wanted) = wanted else {
        // The groups that depend on this one stop first. Once a group is undeclared, only its
        // records still know its dependencies, so even those without a workload wait.
        if (record.may_run() || group.desired.is_none()) && !group.dependents().is_empty() {
            let rule = Rule::Dependents(Arc::clone(group.dependents()));
            return unresolved(record, now).or_else(|| Some(wait(rule, None)));
        }
        return Some(Decision::Move(Transition::BeginDelete(DeleteReason::Undesired)));
    };

    if matches!(record.stage, NodeStage::Failed { .. }) {
        return Some(Decision::Move(Transition::BeginDelete(DeleteReason::Failed)));
    }

    // A completed trial is not repeated for a revision that would do the same work.
    if trials::keeps_result(record, group.shape) {
        return Some(trials::revise(record, wanted, group.shape));
    }

    // An update at once deletes an outdated node that is not ready. One that was adopted a moment
    // ago only looks that way, and may be serving.
    if !group.observed.is_being_adopted(&record.slot, now)
        && let Some(replacement) = replace::begin(record, wanted, group)
    {
        return Some(replacement);
    }

    if let Some(rerun) = runs_again(record, wanted, group) {
        // A wait must not hide an open step, which still has to time out or be inspected.
        if matches!(rerun, Decision::Wait(..)) {
            return unresolved(record, now).or(Some(rerun));
        }
        return Some(rerun);
    }

    // An outdated node keeps its probes and hooks, so its policy may rightly differ from the
    // group's.
    if !has_policy_of(record, wanted) && record.policy != replace::policy_for(record, wanted) {
        return Some(replace::retune(record, wanted, group));
    }

    None
}

/// Waits for an effect in flight, or for the inspection of an unknown outcome.
pub(crate) fn unresolved(record: &NodeRecord, now: Timestamp) -> Option<Decision> {
    if let Some(pending) = &record.pending {
        // The effect may have happened although no result came, so it is inspected and not
        // repeated.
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

    // A lease may cost money, so cleanup ignores the backoff, and every hold that is not about the
    // cleanup itself.
    if record.deletion.is_some() || record.is_releasing() {
        // With a retry, this hold only reports that the cleanup keeps failing.
        let hold = record.hold.as_deref().filter(|hold| hold.code == HoldCode::CleanupRefused);
        let refusal = if record.retry.is_none() { hold } else { None };
        return refusal.or_else(|| hooks::unknown_outcome_hold(record)).map(held);
    }

    if let Some(held) = held_unless_retry_is_due(record, group, now) {
        return Some(held);
    }

    // The backoff usually passes between attempts. But a create that made no lease is repeated by
    // the same attempt, which then waits here.
    let is_new = matches!(record.stage, NodeStage::New);
    let until = record.backoff.not_before.filter(|at| is_new && *at > now)?;
    Some(backing_off(record, until))
}
