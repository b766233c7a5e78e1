//! Applies a failure to a record: the reason, the backoff, and a hold once the attempts are used
//! up.

use crate::{
    desired::GroupKind,
    effect::FailureClass,
    fold::{
        failure::{blame, crash_loop},
        node_update::NodeUpdate,
    },
    hold::{Hold, HoldCode},
    limits,
    record::{EventKind, FailureFacts, NodeStage, Remains, Retry, delay},
    redact::Redacted,
    time::{Millis, Timestamp},
};
use alloc::{boxed::Box, format};

/// When the attempt after a failure may start.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum NextAttempt {
    AtOnce,
    AfterBackoff,
}

/// Fails the attempt. `remains` is cleaned up, and the next attempt waits for the backoff.
pub fn fail(node: &mut NodeUpdate<'_>, failure: FailureFacts, remains: Remains) {
    let next = end_attempt(node, &failure);
    let leased = node.record.stage.lease().is_some() || !matches!(remains, Remains::Nothing);
    if failure.class == FailureClass::Workload && !blame::will_fall_back(node) {
        blame::avoid_machine(node);
    }
    crash_loop::note_failure(node, failure.class, leased);
    count_failure(node, &failure, next);
    if failure.class == FailureClass::Workload && !matches!(remains, Remains::Nothing) {
        super::mistake::keep_after_last_crash(node);
    }
    node.enter(NodeStage::Failed { failure, remains });
}

/// Like [`fail`], for a cause that lies in the program or its settings, such as a time limit.
pub fn fail_own(node: &mut NodeUpdate<'_>, failure: FailureFacts, remains: Remains) {
    crash_loop::note_own_failure(node);
    fail(node, failure, remains);
}

/// Fails an attempt whose slot is about to be held, so that no next one is scheduled.
pub(super) fn fail_for_good(node: &mut NodeUpdate<'_>, failure: FailureFacts, remains: Remains) {
    end_attempt(node, &failure);
    node.record.backoff.failures = node.record.backoff.failures.saturating_add(1);
    node.enter(NodeStage::Failed { failure, remains });
}

/// Fails an attempt that got no lease. A placed node that finds a location full for the first time
/// goes on to the next one at once, and no failure is counted.
pub(crate) fn fail_create(node: &mut NodeUpdate<'_>, failure: FailureFacts, remains: Remains) {
    let is_full = matches!(failure.class, FailureClass::Capacity | FailureClass::Quota);
    if !(is_full && node.record.note_refusal()) {
        if !waits_for_offer(node, &failure, &remains) {
            return fail(node, failure, remains);
        }
        let record = &mut *node.record;
        let wait = delay(&record.policy.restart, record.backoff.delays, record.attempt);
        record.backoff.delays = record.backoff.delays.saturating_add(1);
        record.backoff.not_before = Some(node.now.after(wait));
    }
    end_attempt(node, &failure);
    node.enter(NodeStage::Failed { failure, remains });
}

/// True for a job that has found no machine to rent. A rank whose peers have one is held instead, so that they stop billing.
fn waits_for_offer(node: &NodeUpdate<'_>, failure: &FailureFacts, remains: &Remains) -> bool {
    let record = &*node.record;
    failure.class == FailureClass::Capacity
        && matches!(remains, Remains::Nothing)
        && node.providers.get(&record.spec.provider) == Some(&false)
        && record.policy.kind == GroupKind::Job
        && !node.has_rented_peer
        && record.hold.is_none()
}

/// Ends the attempt of a service that exited cleanly. It is replaced, and no failure is counted.
pub(crate) fn restart(node: &mut NodeUpdate<'_>, failure: FailureFacts, remains: Remains) {
    let next = end_attempt(node, &failure);
    crash_loop::end(node);
    node.record.forget_failures();
    let wait = delay(&node.record.policy.restart, 0, node.record.attempt);
    node.record.backoff.not_before =
        (next == NextAttempt::AfterBackoff).then(|| node.now.after(wait));
    node.enter(NodeStage::Failed { failure, remains });
}

/// Reports the end of the attempt and clears what applied only to it. A node that was stable
/// gets its first replacement at once.
pub(super) fn end_attempt(node: &mut NodeUpdate<'_>, failure: &FailureFacts) -> NextAttempt {
    node.emit(EventKind::Failure { command: None, message: failure.message.clone() });
    let was_dormant = matches!(node.record.stage, NodeStage::Dormant { .. });
    let verified = was_dormant || (node.record.is_ready() && !node.record.never_passed_liveness());
    // A failed job has not done its work, however long it ran.
    node.record.served |= verified && node.record.policy.kind == GroupKind::Service;
    node.record.retry = None;
    node.record.missing_since = None;
    node.record.suspect_since = None;
    if was_dormant { NextAttempt::AtOnce } else { NextAttempt::AfterBackoff }
}

/// Counts a create request that made no lease. The attempt continues.
pub(crate) fn charge(node: &mut NodeUpdate<'_>, failure: &FailureFacts) {
    crash_loop::note_failure(node, failure.class, false);
    count_failure(node, failure, NextAttempt::AfterBackoff);
}

/// Counts an attempt of a job that was lost with its host. The next one may start at once.
pub fn charge_loss(node: &mut NodeUpdate<'_>, message: Redacted) {
    let failure = FailureFacts { at: node.now, class: FailureClass::NotFound, message };
    crash_loop::note_failure(node, failure.class, true);
    count_failure(node, &failure, NextAttempt::AtOnce);
}

/// Counts a failure, schedules the next attempt, and holds the slot if no attempt is left.
pub(super) fn count_failure(node: &mut NodeUpdate<'_>, failure: &FailureFacts, next: NextAttempt) {
    blame::assign(node, failure.class);

    let policy = node.record.policy.restart.clone();
    let backoff = &mut node.record.backoff;
    backoff.failures = backoff.failures.saturating_add(1);
    let delay = if next == NextAttempt::AtOnce {
        Millis::ZERO
    } else {
        let delay = delay(&policy, backoff.delays, node.record.attempt);
        backoff.delays = backoff.delays.saturating_add(1);
        delay
    };
    backoff.not_before = Some(node.now.after(delay));

    let failures = node.record.counted_failures();
    match failure.class {
        FailureClass::Auth | FailureClass::Invalid => {
            hold(node, HoldCode::Refused, &failure.message);
        }
        FailureClass::Fenced => hold(node, HoldCode::NewerFence, &failure.message),
        FailureClass::Quota
        | FailureClass::Capacity
        | FailureClass::RateLimited { .. }
        | FailureClass::NotFound
        | FailureClass::Unavailable
        | FailureClass::TimedOut
        | FailureClass::Crashed
        | FailureClass::Withdrawn
        | FailureClass::Workload => {
            if failures >= node.record.attempt_limit() {
                let last = &failure.message;
                let text = if failures == 1 {
                    format!("1 failure: {last}")
                } else {
                    format!("{failures} failures in a row, the last: {last}")
                };
                hold(node, HoldCode::CrashLoop, &Redacted::new(&text));
            } else if blame::is_preemption(node.record, failure.class) {
                blame::limit_preemptions(node);
            }
        }
    }
}

/// Restores the crash-loop hold of a slot with no attempts left, after another hold displaced it.
pub(crate) fn hold_if_used_up(node: &mut NodeUpdate<'_>) {
    let failures = node.record.counted_failures();
    if failures >= node.record.attempt_limit() {
        let text = format!("{failures} failures in a row");
        hold(node, HoldCode::CrashLoop, &Redacted::new(&text));
    }
}

/// Holds the slot.
pub fn hold(node: &mut NodeUpdate<'_>, code: HoldCode, text: &Redacted) {
    if code == HoldCode::CrashLoop && crash_loop::renew(node, text) {
        return;
    }
    node.record.hold = Some(Box::new(Hold { code, text: text.clone(), since: node.now }));
    node.emit(EventKind::Held(code, text.clone()));
}

/// Schedules a retry of a failed effect, without failing the attempt.
pub(crate) fn retry_later(node: &mut NodeUpdate<'_>, message: &Redacted) {
    let tries = node.record.retry.as_ref().map_or(0, |retry| retry.tries).saturating_add(1);
    let delay = delay(&node.record.policy.restart, tries.saturating_sub(1), node.record.attempt);
    node.record.retry =
        Some(Box::new(Retry { tries, at: node.now.after(delay), message: message.clone() }));
}

/// True if the effect has used up its tries, counting the failure that was just recorded.
pub(crate) fn tried_enough(node: &NodeUpdate<'_>) -> bool {
    node.record.retry.as_ref().is_some_and(|retry| retry.tries >= limits::EFFECT_TRIES_MAX)
}

/// The failure message for `what`, which could not be started in any of its tries.
pub(crate) fn never_started(node: &NodeUpdate<'_>, what: &str) -> Redacted {
    let cause = node.record.retry.as_ref().map(|retry| format!(": {}", retry.message));
    let cause = cause.unwrap_or_default();
    Redacted::new(&format!("{what} could not be started in three tries{cause}"))
}

/// True if the failure being folded is that of the last try.
pub(crate) fn is_last_try(node: &NodeUpdate<'_>) -> bool {
    let before = node.record.retry.as_ref().map_or(0, |retry| retry.tries);
    before.saturating_add(1) >= limits::EFFECT_TRIES_MAX
}

/// The failure of a resource that is proven to be gone.
pub fn lost(now: Timestamp, message: &str) -> FailureFacts {
    FailureFacts { at: now, class: FailureClass::NotFound, message: Redacted::new(message) }
}
