//! What a failure does to a record: reason, backoff, and the hold when the attempts are used up.

use alloc::{boxed::Box, format, string::String};

use super::crash_loop;
use crate::{
    desired::GroupKind,
    effect::{ExitStatus, FailureClass},
    fold::{EventKind, node_update::Folding},
    hold::{Hold, HoldCode},
    limits,
    observed::{FailureFacts, NodeStage, Remains, Retry, delay},
    redact::Redacted,
    time::{Millis, Timestamp},
};

/// Fails the attempt: `remains` is cleaned up first, and a fresh attempt waits for the backoff.
pub(crate) fn fail(f: &mut Folding<'_>, failure: FailureFacts, remains: Remains) {
    let was_dormant = end_attempt(f, &failure);
    let leased = f.record.stage.lease().is_some() || !matches!(remains, Remains::Nothing);
    crash_loop::note_failure(f, failure.class, leased);
    count(f, &failure, was_dormant);
    f.enter(NodeStage::Failed { failure, remains });
}

/// Ends the attempt of a service that exited cleanly. It is replaced, and no failure is counted.
pub(crate) fn restart(f: &mut Folding<'_>, failure: FailureFacts, remains: Remains) {
    let was_dormant = end_attempt(f, &failure);
    crash_loop::end(f);
    f.record.forget_failures();
    let wait = delay(&f.record.policy.restart, 0, f.record.attempt);
    f.record.backoff.not_before = (!was_dormant).then(|| f.now.after(wait));
    f.enter(NodeStage::Failed { failure, remains });
}

/// Reports the end of the attempt and clears what applied only to it. Returns true if the node was stable.
fn end_attempt(f: &mut Folding<'_>, failure: &FailureFacts) -> bool {
    f.tell(EventKind::Failure { command: None, message: failure.message.clone() });
    let was_dormant = matches!(f.record.stage, NodeStage::Dormant { .. });
    let verified = was_dormant || (f.record.is_ready() && !f.record.never_lived());
    // A job that fails has not done its work, however long it ran.
    f.record.served |= verified && f.record.policy.kind == GroupKind::Service;
    f.record.retry = None;
    f.record.missing_since = None;
    f.record.suspect_since = None;
    was_dormant
}

/// Counts a create request that made no lease. The attempt goes on.
pub(crate) fn charge(f: &mut Folding<'_>, failure: &FailureFacts, was_dormant: bool) {
    crash_loop::note_failure(f, failure.class, false);
    count(f, failure, was_dormant);
}

/// Counts a failure against the slot, sets the next due time, and holds the slot if it was the last one.
fn count(f: &mut Folding<'_>, failure: &FailureFacts, was_dormant: bool) {
    let policy = f.record.policy.restart.clone();
    let backoff = &mut f.record.backoff;
    backoff.failures = backoff.failures.saturating_add(1);
    let delay = if was_dormant {
        // A node that had proved itself gets its first replacement at once.
        Millis::ZERO
    } else {
        let delay = delay(&policy, backoff.delays, f.record.attempt);
        backoff.delays = backoff.delays.saturating_add(1);
        delay
    };
    backoff.not_before = Some(f.now.after(delay));
    let failures = backoff.failures;
    match failure.class {
        FailureClass::Auth | FailureClass::Invalid => hold(f, HoldCode::Refused, &failure.message),
        FailureClass::Fenced => hold(f, HoldCode::NewerFence, &failure.message),
        FailureClass::Quota
        | FailureClass::Capacity
        | FailureClass::RateLimited { .. }
        | FailureClass::NotFound
        | FailureClass::Unavailable
        | FailureClass::TimedOut
        | FailureClass::Crashed
        | FailureClass::Withdrawn
        | FailureClass::Workload => {
            if failures >= policy.attempts {
                let text = format!("{failures} failures in a row, the last: {}", failure.message);
                hold(f, HoldCode::CrashLoop, &Redacted::new(&text));
            }
        }
    }
}

/// Holds a slot that failed as often as it may, where another hold stood in the place of that one.
pub(crate) fn hold_if_used_up(f: &mut Folding<'_>) {
    let failures = f.record.backoff.failures;
    if failures >= f.record.policy.restart.attempts {
        let text = format!("{failures} failures in a row");
        hold(f, HoldCode::CrashLoop, &Redacted::new(&text));
    }
}

/// Holds the slot.
pub(crate) fn hold(f: &mut Folding<'_>, code: HoldCode, text: &Redacted) {
    if code == HoldCode::CrashLoop && crash_loop::renew(f, text) {
        return;
    }
    f.record.hold = Some(Box::new(Hold { code, text: text.clone(), since: f.now }));
    f.tell(EventKind::Held(code, text.clone()));
}

/// Notes that an effect failed without failing the attempt; it is tried again later.
pub(crate) fn retry_later(f: &mut Folding<'_>, message: &Redacted) {
    let tries = f.record.retry.as_ref().map_or(0, |r| r.tries).saturating_add(1);
    let delay = delay(&f.record.policy.restart, tries.saturating_sub(1), f.record.attempt);
    f.record.retry =
        Some(Box::new(Retry { tries, at: f.now.after(delay), message: message.clone() }));
}

/// True if the effect whose last failure is counted already was tried as often as one attempt allows.
pub(crate) fn tried_enough(f: &Folding<'_>) -> bool {
    f.record.retry.as_ref().is_some_and(|retry| retry.tries >= limits::EFFECT_TRIES_MAX)
}

/// True if the failure at hand is that of the last try.
pub(crate) fn is_last_try(f: &Folding<'_>) -> bool {
    let before = f.record.retry.as_ref().map_or(0, |retry| retry.tries);
    before.saturating_add(1) >= limits::EFFECT_TRIES_MAX
}

/// What came of a process, to follow its name.
pub(crate) fn exit_words(status: &ExitStatus) -> String {
    match status {
        ExitStatus::Code(code) => format!("exited with status {code}"),
        ExitStatus::Signal(signal) => format!("was ended by signal {signal}"),
        ExitStatus::Unknown => String::from("is gone; nobody saw how it ended"),
    }
}

/// How the exit of a workload reads.
pub(crate) fn exit_text(status: &ExitStatus, tail: &Redacted) -> Redacted {
    quoting(&format!("the workload {}", exit_words(status)), tail)
}

/// `what` happened, with the last lines of what it happened to.
pub(crate) fn quoting(what: &str, tail: &Redacted) -> Redacted {
    if tail.as_str().trim().is_empty() {
        return Redacted::new(what);
    }
    Redacted::new(&format!("{what}; its last lines: {tail}"))
}

/// The failure of something that is proven gone.
pub(crate) fn lost(now: Timestamp, message: &str) -> FailureFacts {
    FailureFacts { at: now, class: FailureClass::NotFound, message: Redacted::new(message) }
}
