//! Holds a slot when an ambiguous effect or a failing cleanup is still unresolved after three
//! tries.
//!
//! These holds make the problem visible. They stop neither inspections nor cleanup, and they end by
//! themselves once the step is resolved.

use crate::{
    effect::{ActionKind, CommandKind, Inspection},
    fold::{
        failure::classify,
        hooks,
        node_update::NodeUpdate,
        observation::{common::inspect_again, verify},
        stages,
    },
    hold::HoldCode,
    limits,
    limits::EFFECT_TRIES_MAX,
    record::{Ambiguity, DeleteReason, EventKind, StepEnd},
    redact::Redacted,
    time::Timestamp,
};
use alloc::format;

/// Folds an inspection that gave no answer about an ambiguous effect.
pub(crate) fn inspection_failed(f: &mut NodeUpdate<'_>, open: Ambiguity, why: &Redacted) {
    // tidy: reads a constant of the released provider interface
    if why.as_str() != Inspection::NOT_VISIBLE_YET {
        return inconclusive(f, open, why, false);
    }
    // Not a failure: the provider answers once its visibility delay is over.
    let accepted = verify::is_accepted(f.record, open.command);
    let _applied = inspect_again(f, open);
    if let Some(open) = f.record.ambiguity.as_mut().filter(|_| accepted) {
        open.look_at = open.look_at.min(f.now.after(limits::ENDPOINT_PROBE));
    }
}

/// Folds an inspection that found the lease but not the state of its workload.
pub(crate) fn workload_unknown(f: &mut NodeUpdate<'_>, open: Ambiguity) {
    let why = Redacted::new("the provider does not report the state of the workload");
    inconclusive(f, open, &why, true);
}

fn inconclusive(f: &mut NodeUpdate<'_>, open: Ambiguity, why: &Redacted, lease_seen: bool) {
    let (action, tries) = (open.command, open.looks.saturating_add(1));
    let _applied = inspect_again(f, open);
    if tries < EFFECT_TRIES_MAX || f.record.outage.is_some() {
        return;
    }
    let text = Redacted::new(&format!(
        "the outcome of {} is still unknown after {tries} inspections: {why}",
        action.describe()
    ));
    if !continue_cleanup(f, action, &text, lease_seen) && f.record.hold.is_none() {
        let text = format!("{text}; a running driver keeps inspecting");
        classify::hold(f, HoldCode::Implausible, &Redacted::new(&text));
    }
}

/// Gives up on the ambiguous step of an attempt that is being deleted, because its lease may cost
/// money.
///
/// This is safe: stopping and destroying are idempotent, and the lease is forgotten only once it is
/// seen to be gone. Returns false if the step has to stay open.
fn continue_cleanup(
    f: &mut NodeUpdate<'_>,
    action: ActionKind,
    text: &Redacted,
    lease_seen: bool,
) -> bool {
    let Some(deletion) = f.record.deletion.filter(|_| f.record.stage.lease().is_some()) else {
        return false;
    };
    if matches!(action, ActionKind::Hook(_)) && deletion.reason != DeleteReason::Undesired {
        return false;
    }
    f.settle(StepEnd::Ambiguous, text.clone());
    f.record.ambiguity = None;
    let stops = action == CommandKind::CancelBootstrap && f.record.stage.has_workload();
    if action == CommandKind::DestroyLease || (stops && !lease_seen) {
        classify::retry_later(f, text);
        if let Some(retry) = &mut f.record.retry {
            retry.tries = retry.tries.max(EFFECT_TRIES_MAX);
        }
        return true;
    }
    f.record.retry = None;
    if let ActionKind::Hook(point) = action {
        f.hooked = Some(point);
        hooks::skip(f, point);
    } else if stops {
        f.enter(stages::without_workload(f.record.stage.clone()));
    } else if action == CommandKind::StartBootstrap && f.record.outputs().is_some() {
        // A stopped machine does not show whether the job has run, so its outputs are fetched.
        f.record.next_session = f.record.next_session.next();
    }
    true
}

/// Begins or ends these holds after a change of the record.
///
/// `retrying_since` is the start of the hold on a cleanup that was being retried before the change.
#[cold]
pub fn review(f: &mut NodeUpdate<'_>, retrying_since: Option<Timestamp>) {
    let failing = f.record.deletion.is_some() && f.record.stage.lease().is_some();
    let failing =
        f.record.retry.as_deref().filter(|retry| failing && retry.tries >= EFFECT_TRIES_MAX);
    let failing = failing.map(|retry| retry.message.clone());
    let resolved = f.record.hold.take_if(|hold| {
        (hold.code == HoldCode::Implausible && f.record.ambiguity.is_none())
            || (hold.code == HoldCode::CleanupRefused
                && Some(hold.since) == retrying_since
                && failing.is_none())
    });
    if let Some(hold) = resolved {
        f.emit(EventKind::Released(hold.code));
        if hold.code == HoldCode::CleanupRefused {
            classify::hold_if_used_up(f);
        }
    }
    // A lease that may still cost money is more urgent than the failure that led to its deletion.
    let free = f.record.hold.is_none() || f.record.is_stuck();
    if let Some(error) = failing.filter(|_| free && !f.record.is_open()) {
        let text = format!(
            "cleanup keeps failing and the lease may still exist: {error}; a running driver \
             keeps retrying"
        );
        classify::hold(f, HoldCode::CleanupRefused, &Redacted::new(&text));
    }
}
