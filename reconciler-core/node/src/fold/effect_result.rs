//! Folds the result of an effect, for each combination of command and outcome.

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

pub fn fold_outcome(
    f: &mut NodeUpdate<'_>,
    step: StepId,
    command: ActionKind,
    result: Result<EffectOutcome, EffectFailure>,
    inspection: &mut Option<Inspection>,
) -> Verdict {
    if f.record.pending.as_ref().is_none_or(|pending| pending.step != step) {
        return Verdict::Stale;
    }
    let requested = f.record.pending.as_ref().map(|pending| pending.command);
    let inspection_failed = matches!(inspection, Some(Inspection::Unknown { .. }));
    match result {
        Ok(outcome) if requested == Some(outcome.answers()) => fold_success(f, outcome, inspection),
        Ok(_) => {
            let message = Redacted::new("the provider's response does not match the request");
            fold_ambiguous(f, FailureClass::Crashed, message, inspection.take());
        }
        // If the provider crashed and inspection failed too, the effect may have happened.
        Err(error)
            if error.certainty == Certainty::Ambiguous
                || (inspection_failed && error.class == FailureClass::Crashed) =>
        {
            fold_ambiguous(f, error.class, error.message, inspection.take());
        }
        Err(error) => fold_definite(f, command, &error, inspection.take()),
    }
    Verdict::Applied
}

fn fold_ambiguous(
    f: &mut NodeUpdate<'_>,
    class: FailureClass,
    message: Redacted,
    seen: Option<Inspection>,
) {
    let Some(pending) = f.record.pending.clone() else { return };
    crash_loop::note_ambiguous(f, class);
    classify::retry_later(f, &message);
    f.settle_failed(StepEnd::Ambiguous, (class, Certainty::Ambiguous), message);
    f.record.pending = None;
    f.record.ambiguity = Some(Box::new(ambiguity(&pending, f.now)));
    f.emit(EventKind::Ambiguous(pending.command));
    // Absence proves nothing this early, because the effect may still be running.
    if let Some(seen) = seen.filter(|seen| !matches!(seen, Inspection::Absent)) {
        let _same_record = inspection::fold_inspection(f, seen, Millis::ZERO);
    }
}

fn fold_success(f: &mut NodeUpdate<'_>, outcome: EffectOutcome, seen: &mut Option<Inspection>) {
    if matches!(outcome, EffectOutcome::Released) {
        return inspection::fold_released(f, seen.as_ref());
    }
    match seen.take() {
        Some(inspection) => verify::accepted(f, outcome, inspection),
        None => verified(f, outcome),
    }
}

/// Settles the pending step as verified.
pub fn verified(f: &mut NodeUpdate<'_>, outcome: EffectOutcome) {
    f.settle(StepEnd::Verified, Redacted::default());
    f.record.pending = None;
    f.record.retry = None;
    apply_outcome(f, outcome);
}

/// Moves the record to the stage that follows a successful effect.
#[inline]
pub(super) fn apply_outcome(f: &mut NodeUpdate<'_>, outcome: EffectOutcome) {
    match outcome {
        EffectOutcome::Started { workload } => stages::started(f, workload),
        EffectOutcome::Cancelled => stages::stopped(f, f.record.stage.clone()),
        EffectOutcome::Hooked(point) => hooks::completed(f, point),
        outcome @ (EffectOutcome::Leased { .. }
        | EffectOutcome::Endpoint(_)
        | EffectOutcome::Closed
        | EffectOutcome::Released) => advance(f, outcome),
    }
}

/// Enters the stage that follows `outcome`, if it is valid in the current stage.
fn advance(f: &mut NodeUpdate<'_>, outcome: EffectOutcome) {
    let now = f.now;
    f.advance_with(|stage, record| match (outcome, stage) {
        (EffectOutcome::Leased { lease, endpoint }, NodeStage::LeaseRequested) => {
            Ok(NodeStage::LeaseCreated { lease, endpoint, probe_at: None })
        }
        (EffectOutcome::Endpoint(Some(endpoint)), NodeStage::LeaseCreated { lease, .. }) => {
            Ok(NodeStage::EndpointKnown { lease, endpoint })
        }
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

fn fold_definite(
    f: &mut NodeUpdate<'_>,
    kind: ActionKind,
    error: &EffectFailure,
    seen: Option<Inspection>,
) {
    let failure = (error.class, Certainty::Definite);
    f.settle_failed(end_of(error.class), failure, error.message.clone());
    f.record.pending = None;
    let event = EventKind::Failure { command: Some(kind), message: error.message.clone() };
    if error.class == (FailureClass::RateLimited { retry_after: Millis::ZERO }) {
        if brings_node_up(f, kind) {
            return postpone(f, event, &error.message);
        }
    } else if matches!(error.class, FailureClass::RateLimited { .. } | FailureClass::Withdrawn) {
        // A rate limit or a withdrawn step is not the node's fault, so no failure is counted.
        if matches!(f.record.stage, NodeStage::LeaseRequested) {
            f.enter(NodeStage::New);
        }
        return;
    }
    if may_be_outage(f, error.class, seen.as_ref()) && brings_node_up(f, kind) {
        return postpone(f, event, &error.message);
    }
    if error.class == FailureClass::Fenced {
        f.emit(event);
        if matches!(f.record.stage, NodeStage::LeaseRequested) {
            f.enter(NodeStage::New);
        }
        return classify::hold(f, crate::hold::HoldCode::NewerFence, &error.message);
    }
    fail_step(f, kind, error, seen, event);
}

/// Folds a failure that is the node's own.
fn fail_step(
    f: &mut NodeUpdate<'_>,
    kind: ActionKind,
    error: &EffectFailure,
    seen: Option<Inspection>,
    event: EventKind,
) {
    let gone = error.class == FailureClass::NotFound;
    let facts = FailureFacts { at: f.now, class: error.class, message: error.message.clone() };
    let command = match kind {
        ActionKind::Hook(point) => return hooks::failed(f, point, facts),
        ActionKind::Command(command) => command,
    };
    match (command, f.record.stage.clone()) {
        (CommandKind::CreateLease, _) => classify::fail_create(f, facts, leftover(seen)),
        (CommandKind::LookupEndpoint, _) if gone => classify::fail(f, facts, Remains::Nothing),
        (CommandKind::LookupEndpoint, NodeStage::LeaseCreated { lease, .. })
            if mistake::may_be_one(f.record, error.class) =>
        {
            let is_usable = error.class == FailureClass::Workload;
            mistake::fail(f, facts, Remains::Lease { lease }, is_usable);
        }
        (CommandKind::StartBootstrap, _) => fail_start(f, facts),
        (
            CommandKind::BootstrapConvergenceObserved,
            NodeStage::SwactorJoined { lease, session, .. },
        ) if gone || error.class == FailureClass::Workload => {
            if !exit::awaits_end(f, &error.message) {
                in_place::restart_or_fail(f, facts, Remains::Session { lease, session });
            }
        }
        (CommandKind::CancelBootstrap, stage) if gone => stages::stopped(f, stage),
        (CommandKind::DestroyLease, stage) if gone => stages::lease_gone(f, stage),
        (
            CommandKind::BootstrapConvergenceObserved,
            NodeStage::SwactorJoined { lease, session, .. },
        ) if classify::is_last_try(f) => {
            classify::fail(f, facts, Remains::Session { lease, session });
        }
        // Retrying cannot fix these errors, so hold the slot for an operator.
        (CommandKind::CancelBootstrap | CommandKind::DestroyLease, _)
            if matches!(error.class, FailureClass::Auth | FailureClass::Invalid) =>
        {
            f.emit(event);
            f.record.retry = None;
            classify::hold(f, crate::hold::HoldCode::CleanupRefused, &error.message);
        }
        _ => {
            f.emit(event);
            classify::retry_later(f, &error.message);
        }
    }
}

/// True if the failure may be the first sign that the node's host is down. That is reported a moment
/// later, and must not use up the only attempt of a job.
fn may_be_outage(f: &NodeUpdate<'_>, class: FailureClass, seen: Option<&Inspection>) -> bool {
    let is_silent = seen.is_none_or(|seen| matches!(seen, Inspection::Unknown { .. }));
    let is_on_host = f.record.spec.site().is_some();
    class == FailureClass::Unavailable && is_on_host && is_silent && !classify::is_last_try(f)
}

/// True for a step whose failure would fail the attempt.
fn brings_node_up(f: &NodeUpdate<'_>, kind: ActionKind) -> bool {
    match kind {
        ActionKind::Hook(point) => point.is_of_start() && f.record.deletion.is_none(),
        ActionKind::Command(command) => {
            matches!(command, CommandKind::CreateLease | CommandKind::StartBootstrap)
        }
    }
}

/// Repeats a step that the provider refuses for now, as under a quota. No failure is counted, and
/// the other nodes of the provider go on. Only a new reason is an event.
fn postpone(f: &mut NodeUpdate<'_>, event: EventKind, message: &Redacted) {
    if f.record.retry.as_ref().is_none_or(|retry| retry.message != *message) {
        f.emit(event);
    }
    if matches!(f.record.stage, NodeStage::LeaseRequested) {
        f.enter(NodeStage::New);
    }
    classify::retry_later(f, message);
    if let Some(retry) = &mut f.record.retry {
        retry.at = retry.at.clamp(f.now.after(POSTPONED_MIN), f.now.after(POSTPONED_MAX));
    }
}

/// Fails the attempt, unless a lease that was stopped on request is gone or no longer usable, as a
/// container with an old secret is. That node gets a new lease, and no failure is counted. A first
/// start is never excused, so this cannot repeat.
fn fail_start(f: &mut NodeUpdate<'_>, failure: FailureFacts) {
    let may_have_crashed = f.record.backoff.failures > 0 && in_place::limit(f.record) > 0;
    let was_stopped = f.record.next_session.get() > 1 && !may_have_crashed;
    if was_stopped && failure.class == FailureClass::NotFound {
        let _begun = transition::begin_delete(f, DeleteReason::Rerun);
        return;
    }
    let lease = f.record.stage.lease().cloned();
    let remains = lease.map_or(Remains::Nothing, |lease| Remains::Lease { lease });
    mistake::fail(f, failure, remains, true);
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
