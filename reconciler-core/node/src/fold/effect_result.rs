//! Folds the result of an effect into the record that sent it.
//!
//! [`fold_outcome`] sorts a result into one of three kinds:
//!
//! | Result | Function | The record |
//! |---|---|---|
//! | Success | `fold_success` | Enters its next stage, unless the inspection that came with the result disagrees |
//! | A failure that may have taken effect | `fold_ambiguous` | Takes no step until an inspection shows what happened |
//! | A failure that took no effect | `fold_definite` | Retries the step, fails the attempt, or is held |
//!
//! Only the result of the pending step counts, so a late or repeated report changes nothing. A
//! failure is judged by its class and its certainty, never by the words of its message. This relies
//! on the provider: it may call a failure definite only if it knows that the effect did not happen.

use crate::{
    effect::{
        ActionKind, Certainty, CommandKind, EffectFailure, EffectOutcome, FailureClass, Inspection,
    },
    fold::{
        exit,
        failure::{classify, crash_loop, in_place, mistake},
        hooks,
        node_update::{NodeUpdate, ambiguity},
        observation::{inspection, verify},
        stages, transition,
        verdict::Verdict,
    },
    hold::HoldCode,
    id::StepId,
    limits,
    record::{DeleteReason, EventKind, FailureFacts, NodeStage, Remains, StepEnd},
    redact::Redacted,
    time::Millis,
};
use alloc::boxed::Box;

/// The range of the delay before a postponed step is repeated, whatever the restart policy says.
const POSTPONED_MIN: Millis = Millis::from_secs(1);
const POSTPONED_MAX: Millis = Millis::from_secs(15);

/// Folds the `result` of `step`, and the `inspection` that followed it, if there was one.
pub fn fold_outcome(
    node: &mut NodeUpdate<'_>,
    step: StepId,
    command: ActionKind,
    result: Result<EffectOutcome, EffectFailure>,
    inspection: &mut Option<Inspection>,
) -> Verdict {
    // The step has ended in another way: it timed out, say, or the workload exited first.
    let Some(pending) = node.record.pending.as_ref().filter(|pending| pending.step == step) else {
        return Verdict::Stale;
    };

    let inspection_failed = matches!(inspection, Some(Inspection::Unknown { .. }));
    match result {
        Ok(outcome) if pending.command == outcome.answers() => {
            fold_success(node, outcome, inspection);
        }
        // The answer is to another command, so nothing is known about this one.
        Ok(_) => {
            let message = Redacted::new("the provider's response does not match the request");
            fold_ambiguous(node, FailureClass::Crashed, message, inspection.take());
        }
        // If the provider crashed and inspection failed too, the effect may have happened.
        Err(error)
            if error.certainty == Certainty::Ambiguous
                || (inspection_failed && error.class == FailureClass::Crashed) =>
        {
            fold_ambiguous(node, error.class, error.message, inspection.take());
        }
        Err(error) => fold_definite(node, command, &error, inspection.take()),
    }

    Verdict::Applied
}

/// Folds a failure of the pending step that may have taken effect.
fn fold_ambiguous(
    node: &mut NodeUpdate<'_>,
    class: FailureClass,
    message: Redacted,
    seen: Option<Inspection>,
) {
    crash_loop::note_ambiguous(node, class);

    // The try is counted now. If an inspection shows that nothing happened, its delay applies.
    classify::retry_later(node, &message);
    node.settle_failed(StepEnd::Ambiguous, (class, Certainty::Ambiguous), message);
    mark_ambiguous(node);

    // Absence proves nothing this early, because the effect may still be running.
    if let Some(seen) = seen.filter(|seen| !matches!(seen, Inspection::Absent)) {
        let _same_record = inspection::fold_inspection(node, seen, Millis::ZERO);
    }
}

/// Turns the pending step, which the caller has settled, into an unknown outcome. It is due for an
/// inspection at once.
pub fn mark_ambiguous(node: &mut NodeUpdate<'_>) {
    let Some(pending) = node.record.pending.take() else { return };

    node.record.ambiguity = Some(Box::new(ambiguity(&pending, node.now)));
    node.emit(EventKind::Ambiguous(pending.command));
}

/// Folds a success, which is checked against the inspection if there is one.
fn fold_success(node: &mut NodeUpdate<'_>, outcome: EffectOutcome, seen: &mut Option<Inspection>) {
    // A destroy is never taken on trust, because a forgotten lease would leak.
    if matches!(outcome, EffectOutcome::Released) {
        return inspection::fold_released(node, seen.as_ref());
    }

    match seen.take() {
        Some(inspection) => verify::accepted(node, outcome, inspection),
        None => verified(node, outcome),
    }
}

/// Settles the pending step as verified.
pub fn verified(node: &mut NodeUpdate<'_>, outcome: EffectOutcome) {
    node.settle(StepEnd::Verified, Redacted::default());
    node.record.pending = None;
    node.record.retry = None;

    apply_outcome(node, outcome);
}

/// Moves the record to the stage that follows a successful effect.
#[inline]
pub(super) fn apply_outcome(node: &mut NodeUpdate<'_>, outcome: EffectOutcome) {
    match outcome {
        EffectOutcome::Started { workload } => stages::started(node, workload),
        EffectOutcome::Cancelled => stages::stopped(node, node.record.stage.clone()),
        EffectOutcome::Hooked(point) => hooks::completed(node, point),
        outcome @ (EffectOutcome::Leased { .. }
        | EffectOutcome::Endpoint(_)
        | EffectOutcome::Closed
        | EffectOutcome::Released) => advance(node, outcome),
    }
}

/// Enters the stage that follows `outcome`, if it is valid in the current stage.
fn advance(node: &mut NodeUpdate<'_>, outcome: EffectOutcome) {
    let now = node.now;
    node.advance_with(|stage, record| match (outcome, stage) {
        (EffectOutcome::Leased { lease, endpoint }, NodeStage::LeaseRequested) => {
            Ok(NodeStage::LeaseCreated { lease, endpoint, probe_at: None })
        }
        (EffectOutcome::Endpoint(Some(endpoint)), NodeStage::LeaseCreated { lease, .. }) => {
            Ok(NodeStage::EndpointKnown { lease, endpoint })
        }
        // Having no endpoint yet is not a failure. The lookup is repeated until the stage times
        // out.
        (EffectOutcome::Endpoint(None), NodeStage::LeaseCreated { lease, endpoint, .. }) => {
            let probe_at = Some(now.after(limits::ENDPOINT_PROBE));
            Ok(NodeStage::LeaseCreated { lease, endpoint, probe_at })
        }
        (
            EffectOutcome::Closed,
            NodeStage::SwactorJoined { lease, endpoint, session, joined_at },
        ) => {
            let member = stages::member(session, joined_at, now);
            let stable_at = now.after(record.policy.stable);
            Ok(NodeStage::HandedOff { lease, endpoint, member, stable_at })
        }
        (_, stage) => Err(stage),
    });
}

/// Folds a failure that took no effect. Failures that are not the node's fault are sorted out
/// first, so that they use up none of its attempts.
fn fold_definite(
    node: &mut NodeUpdate<'_>,
    kind: ActionKind,
    error: &EffectFailure,
    seen: Option<Inspection>,
) {
    let failure = (error.class, Certainty::Definite);
    node.settle_failed(end_of(error.class), failure, error.message.clone());
    node.record.pending = None;

    // A rate limit without a delay means that the provider refuses only this request, for now.
    let is_refused = error.class == (FailureClass::RateLimited { retry_after: Millis::ZERO });

    // Any other rate limit pauses the whole provider, and a withdrawn step never began. Both are
    // simply sent again.
    if !is_refused
        && matches!(error.class, FailureClass::RateLimited { .. } | FailureClass::Withdrawn)
    {
        return forget_lease_request(node);
    }

    let event = EventKind::Failure { command: Some(kind), message: error.message.clone() };
    if (is_refused || may_be_outage(node, error.class, seen.as_ref())) && brings_node_up(node, kind)
    {
        return postpone(node, event, &error.message);
    }

    // A newer driver owns the resource, so this one must leave it alone.
    if error.class == FailureClass::Fenced {
        node.emit(event);
        forget_lease_request(node);
        return classify::hold(node, HoldCode::NewerFence, &error.message);
    }

    fail_step(node, kind, error, seen, event);
}

/// Takes an attempt whose create did nothing back to `New`, from where it can ask again.
fn forget_lease_request(node: &mut NodeUpdate<'_>) {
    if matches!(node.record.stage, NodeStage::LeaseRequested) {
        node.enter(NodeStage::New);
    }
}

/// Folds a failure that is the node's own.
fn fail_step(
    node: &mut NodeUpdate<'_>,
    kind: ActionKind,
    error: &EffectFailure,
    seen: Option<Inspection>,
    event: EventKind,
) {
    let gone = error.class == FailureClass::NotFound;
    let facts = FailureFacts { at: node.now, class: error.class, message: error.message.clone() };
    let command = match kind {
        ActionKind::Hook(point) => return hooks::failed(node, point, facts),
        ActionKind::Command(command) => command,
    };

    match (command, node.record.stage.clone()) {
        (CommandKind::CreateLease, _) => classify::fail_create(node, facts, leftover(seen)),

        (CommandKind::LookupEndpoint, _) if gone => classify::fail(node, facts, Remains::Nothing),
        // If the user's input is at fault, another rented machine would fail in the same way.
        (CommandKind::LookupEndpoint, NodeStage::LeaseCreated { lease, .. })
            if mistake::may_be_one(node.record, error.class) =>
        {
            let is_usable = error.class == FailureClass::Workload;
            mistake::fail(node, facts, Remains::Lease { lease }, is_usable);
        }

        (CommandKind::StartBootstrap, _) => fail_start(node, facts),

        // The workload ended before its session was closed. A short job may well have succeeded.
        (
            CommandKind::BootstrapConvergenceObserved,
            NodeStage::SwactorJoined { lease, session, .. },
        ) if gone || error.class == FailureClass::Workload => {
            if !exit::awaits_end(node, &error.message) {
                in_place::restart_or_fail(node, facts, Remains::Session { lease, session });
            }
        }
        (
            CommandKind::BootstrapConvergenceObserved,
            NodeStage::SwactorJoined { lease, session, .. },
        ) if classify::is_last_try(node) => {
            classify::fail(node, facts, Remains::Session { lease, session });
        }

        // A stop or a destroy that finds nothing has reached its goal.
        (CommandKind::CancelBootstrap, stage) if gone => stages::stopped(node, stage),
        (CommandKind::DestroyLease, stage) if gone => stages::lease_gone(node, stage),
        // Retrying cannot fix these errors, so hold the slot for an operator.
        (CommandKind::CancelBootstrap | CommandKind::DestroyLease, _)
            if matches!(error.class, FailureClass::Auth | FailureClass::Invalid) =>
        {
            node.emit(event);
            node.record.retry = None;
            classify::hold(node, HoldCode::CleanupRefused, &error.message);
        }

        // Any other failure may pass, so the same attempt repeats the step.
        _ => {
            node.emit(event);
            classify::retry_later(node, &error.message);
        }
    }
}

/// True if the failure may be the first sign that the node's host is down. That is reported a
/// moment later, and must not use up the only attempt of a job.
fn may_be_outage(node: &NodeUpdate<'_>, class: FailureClass, seen: Option<&Inspection>) -> bool {
    let is_silent = seen.is_none_or(|seen| matches!(seen, Inspection::Unknown { .. }));
    let is_on_host = node.record.spec.site().is_some();
    class == FailureClass::Unavailable && is_on_host && is_silent && !classify::is_last_try(node)
}

/// True for a step whose failure would fail the attempt.
fn brings_node_up(node: &NodeUpdate<'_>, kind: ActionKind) -> bool {
    match kind {
        ActionKind::Hook(point) => point.is_of_start() && node.record.deletion.is_none(),
        ActionKind::Command(command) => {
            matches!(
                command,
                CommandKind::CreateLease
                    | CommandKind::StartBootstrap
                    | CommandKind::BootstrapConvergenceObserved
            )
        }
    }
}

/// Repeats a step that the provider refuses for now, as under a quota. No failure is counted, and
/// the other nodes of the provider go on. Only a new reason is an event.
fn postpone(node: &mut NodeUpdate<'_>, event: EventKind, message: &Redacted) {
    if node.record.retry.as_ref().is_none_or(|retry| retry.message != *message) {
        node.emit(event);
    }
    forget_lease_request(node);

    classify::retry_later(node, message);
    if let Some(retry) = &mut node.record.retry {
        retry.at = retry.at.clamp(node.now.after(POSTPONED_MIN), node.now.after(POSTPONED_MAX));
    }
}

/// Fails the attempt, unless a lease that was stopped on request is gone or no longer usable, as a
/// container with an old secret is. That node gets a new lease, and no failure is counted. A first
/// start is never excused, so this cannot repeat.
fn fail_start(node: &mut NodeUpdate<'_>, failure: FailureFacts) {
    // A lease has had an earlier session after a requested stop, but also after a crash.
    let may_have_crashed = node.record.backoff.failures > 0 && in_place::limit(node.record) > 0;
    let was_stopped = node.record.next_session.get() > 1 && !may_have_crashed;
    if was_stopped && failure.class == FailureClass::NotFound {
        let _begun = transition::begin_delete(node, DeleteReason::Rerun);
        return;
    }

    let lease = node.record.stage.lease().cloned();
    let remains = lease.map_or(Remains::Nothing, |lease| Remains::Lease { lease });
    // The machine has an endpoint, so a person can still run commands on it.
    let is_usable = true;
    mistake::fail(node, failure, remains, is_usable);
}

/// Keeps a lease that the provider created before it failed, so that it is cleaned up.
fn leftover(seen: Option<Inspection>) -> Remains {
    match seen {
        Some(Inspection::Present { lease, .. }) => Remains::Lease { lease },
        Some(Inspection::Absent | Inspection::Unknown { .. }) | None => Remains::Nothing,
    }
}

/// The end of a step that definitely failed with `class`.
const fn end_of(class: FailureClass) -> StepEnd {
    match class {
        FailureClass::Withdrawn => StepEnd::NotBegun,
        FailureClass::Fenced => StepEnd::ContextStale,
        FailureClass::Auth
        | FailureClass::Quota
        | FailureClass::Capacity
        | FailureClass::RateLimited { .. }
        | FailureClass::NotFound
        | FailureClass::Invalid
        | FailureClass::Unavailable
        | FailureClass::TimedOut
        | FailureClass::Crashed
        | FailureClass::Workload => StepEnd::NoEffect,
    }
}
