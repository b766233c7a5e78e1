//! Applies a failure to a record: the reason, the backoff, and a hold once the attempts are used
//! up.

use alloc::{boxed::Box, format, string::String};

use super::crash_loop;
use crate::{
    desired::GroupKind,
    effect::{ExitStatus, FailureClass},
    fold::{EventKind, node_update::NodeUpdate},
    hold::{Hold, HoldCode},
    limits,
    observed::{FailureFacts, NodeRecord, NodeStage, Remains, Retry, delay},
    redact::Redacted,
    time::{Millis, Timestamp},
};

/// Fails the attempt. `remains` is cleaned up, and the next attempt waits for the backoff.
pub(crate) fn fail(f: &mut NodeUpdate<'_>, failure: FailureFacts, remains: Remains) {
    let was_dormant = end_attempt(f, &failure);
    let leased = f.record.stage.lease().is_some() || !matches!(remains, Remains::Nothing);
    crash_loop::note_failure(f, failure.class, leased);
    count(f, &failure, was_dormant);
    if failure.class == FailureClass::Workload && !matches!(remains, Remains::Nothing) {
        super::mistake::keep_after_last_crash(f);
    }
    f.enter(NodeStage::Failed { failure, remains });
}

/// Fails an attempt whose slot is about to be held, so that no next one is scheduled.
pub(super) fn fail_for_good(f: &mut NodeUpdate<'_>, failure: FailureFacts, remains: Remains) {
    end_attempt(f, &failure);
    f.record.backoff.failures = f.record.backoff.failures.saturating_add(1);
    f.enter(NodeStage::Failed { failure, remains });
}

/// Fails an attempt that got no lease. A placed node that finds a location full for the first time
/// goes on to the next one at once, and no failure is counted.
pub(crate) fn fail_create(f: &mut NodeUpdate<'_>, failure: FailureFacts, remains: Remains) {
    let is_full = matches!(failure.class, FailureClass::Capacity | FailureClass::Quota);
    if !(is_full && f.record.note_refusal()) {
        return fail(f, failure, remains);
    }
    end_attempt(f, &failure);
    f.enter(NodeStage::Failed { failure, remains });
}

/// Ends the attempt of a service that exited cleanly. It is replaced, and no failure is counted.
pub(crate) fn restart(f: &mut NodeUpdate<'_>, failure: FailureFacts, remains: Remains) {
    let was_dormant = end_attempt(f, &failure);
    crash_loop::end(f);
    f.record.forget_failures();
    let wait = delay(&f.record.policy.restart, 0, f.record.attempt);
    f.record.backoff.not_before = (!was_dormant).then(|| f.now.after(wait));
    f.enter(NodeStage::Failed { failure, remains });
}

/// Reports the end of the attempt and clears what applied only to it. Returns true if the node was
/// stable.
pub(super) fn end_attempt(f: &mut NodeUpdate<'_>, failure: &FailureFacts) -> bool {
    f.emit(EventKind::Failure { command: None, message: failure.message.clone() });
    let was_dormant = matches!(f.record.stage, NodeStage::Dormant { .. });
    let verified = was_dormant || (f.record.is_ready() && !f.record.never_passed_liveness());
    // A failed job has not done its work, however long it ran.
    f.record.served |= verified && f.record.policy.kind == GroupKind::Service;
    f.record.retry = None;
    f.record.missing_since = None;
    f.record.suspect_since = None;
    was_dormant
}

/// Counts a create request that made no lease. The attempt continues.
pub(crate) fn charge(f: &mut NodeUpdate<'_>, failure: &FailureFacts, was_dormant: bool) {
    crash_loop::note_failure(f, failure.class, false);
    count(f, failure, was_dormant);
}

/// Counts an attempt of a job that was lost with its host. The next one may start at once.
pub(crate) fn charge_loss(f: &mut NodeUpdate<'_>, message: Redacted) {
    let failure = FailureFacts { at: f.now, class: FailureClass::NotFound, message };
    crash_loop::note_failure(f, failure.class, true);
    count(f, &failure, true);
}

/// Counts a failure, schedules the next attempt, and holds the slot if no attempt is left.
pub(super) fn count(f: &mut NodeUpdate<'_>, failure: &FailureFacts, was_dormant: bool) {
    let policy = f.record.policy.restart.clone();
    let backoff = &mut f.record.backoff;
    backoff.failures = backoff.failures.saturating_add(1);
    let delay = if was_dormant {
        // A node that was stable gets its first replacement at once.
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
                let last = &failure.message;
                let text = if failures == 1 {
                    format!("1 failure: {last}")
                } else {
                    format!("{failures} failures in a row, the last: {last}")
                };
                hold(f, HoldCode::CrashLoop, &Redacted::new(&text));
            }
        }
    }
}

/// Restores the crash-loop hold of a slot with no attempts left, after another hold displaced it.
pub(crate) fn hold_if_used_up(f: &mut NodeUpdate<'_>) {
    let failures = f.record.backoff.failures;
    if failures >= f.record.policy.restart.attempts {
        let text = format!("{failures} failures in a row");
        hold(f, HoldCode::CrashLoop, &Redacted::new(&text));
    }
}

/// Holds the slot.
pub(crate) fn hold(f: &mut NodeUpdate<'_>, code: HoldCode, text: &Redacted) {
    if code == HoldCode::CrashLoop && crash_loop::renew(f, text) {
        return;
    }
    f.record.hold = Some(Box::new(Hold { code, text: text.clone(), since: f.now }));
    f.emit(EventKind::Held(code, text.clone()));
}

/// Schedules a retry of a failed effect, without failing the attempt.
pub(crate) fn retry_later(f: &mut NodeUpdate<'_>, message: &Redacted) {
    let tries = f.record.retry.as_ref().map_or(0, |r| r.tries).saturating_add(1);
    let delay = delay(&f.record.policy.restart, tries.saturating_sub(1), f.record.attempt);
    f.record.retry =
        Some(Box::new(Retry { tries, at: f.now.after(delay), message: message.clone() }));
}

/// True if the effect has used up its tries, counting the failure that was just recorded.
pub(crate) fn tried_enough(f: &NodeUpdate<'_>) -> bool {
    f.record.retry.as_ref().is_some_and(|retry| retry.tries >= limits::EFFECT_TRIES_MAX)
}

/// The failure message for `what`, which could not be started in any of its tries.
pub(crate) fn never_started(f: &NodeUpdate<'_>, what: &str) -> Redacted {
    let cause = f.record.retry.as_ref().map(|retry| format!(": {}", retry.message));
    let cause = cause.unwrap_or_default();
    Redacted::new(&format!("{what} could not be started in three tries{cause}"))
}

/// True if the failure being folded is that of the last try.
pub(crate) fn is_last_try(f: &NodeUpdate<'_>) -> bool {
    let before = f.record.retry.as_ref().map_or(0, |retry| retry.tries);
    before.saturating_add(1) >= limits::EFFECT_TRIES_MAX
}

/// Describes an exit, as a phrase that follows the name of the process.
pub(crate) fn describe_exit(status: &ExitStatus) -> String {
    match status {
        ExitStatus::Code(code) => format!("exited with status {code}"),
        ExitStatus::Signal(signal) => format!("was killed by signal {signal}"),
        ExitStatus::Unknown => String::from("is gone; its exit status is unknown"),
    }
}

/// The failure message for the exit of a workload.
pub(crate) fn exit_text(record: &NodeRecord, status: &ExitStatus, tail: &Redacted) -> Redacted {
    let hint = input_hint(record, status, tail).unwrap_or_default();
    with_output(&format!("the workload {}{hint}", describe_exit(status)), tail)
}

/// Advice for a workload that may have exited because its input is closed, as asset watchers and
/// debuggers do. It is short, because a long tail leaves little room in a message.
fn input_hint(record: &NodeRecord, status: &ExitStatus, tail: &Redacted) -> Option<&'static str> {
    if record.spec.has_terminal() || record.spec.settings().open_stdin {
        return None;
    }
    // tidy: reads the tracebacks of Python
    if tail.as_str().contains("BdbQuit") {
        return Some(" (a debugger needs boot.tty = true)");
    }
    let was_stable = matches!(record.stage, NodeStage::Dormant { .. });
    let quit_early = *status == ExitStatus::Code(0) && !was_stable;
    let may_need_input = quit_early || tail.as_str().contains("EOF when reading a line");
    (may_need_input && !record.may_complete())
        .then_some(" (if it reads input, set boot.stdin = \"open\")")
}

/// Appends the last lines of output, if there are any, to the message `what`.
pub(crate) fn with_output(what: &str, tail: &Redacted) -> Redacted {
    if tail.as_str().trim().is_empty() {
        return Redacted::new(what);
    }
    match repeated_part(tail.as_str()) {
        Some(part) => Redacted::new(&format!("{what}; last output (repeated): {part}")),
        None => Redacted::new(&format!("{what}; last output: {tail}")),
    }
}

/// The words that `text` repeats from start to end, as the log of a restarted workload does.
fn repeated_part(text: &str) -> Option<String> {
    let words: alloc::vec::Vec<_> = text.split_whitespace().collect();
    let repeats =
        |period: &usize| words.iter().zip(words.iter().skip(*period)).all(|(a, b)| a == b);
    let period = (1..=words.len().div_ceil(2)).filter(|it| *it < words.len()).find(repeats)?;
    let last = words.rchunks(period).next()?.join(" ");
    // Three words such as "a b a" are no repetition, unless the middle one separates lines.
    let part = last.trim_start_matches("| ");
    (words.len() >= period.saturating_mul(2) || part.len() < last.len()).then(|| part.into())
}

/// The failure of a resource that is proven to be gone.
pub(crate) fn lost(now: Timestamp, message: &str) -> FailureFacts {
    FailureFacts { at: now, class: FailureClass::NotFound, message: Redacted::new(message) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_output_is_quoted_once() {
        for text in
            ["no file x no file x no file x", "x no file x no file x", "no file x | no file x"]
        {
            assert_eq!(repeated_part(text).as_deref(), Some("no file x"), "{text}");
        }
        for text in ["", "x", "a b a", "no file x no file y"] {
            assert_eq!(repeated_part(text), None, "{text}");
        }
    }
}
