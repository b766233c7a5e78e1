//! Folds the outcome of a hook.
//!
//! A failed start hook fails the attempt. A failed stop hook is retried, and then skipped. A hook
//! with an unknown outcome is never repeated: its slot is held, unless the node is being removed
//! permanently.

use crate::{
    desired::HookPoint,
    effect::{
        ActionKind, Certainty, ExitStatus, FailureClass, HookSight, HookState, Inspection,
        idempotency::session_key,
    },
    exit_text,
    fold::{
        failure::classify,
        node_update::NodeUpdate,
        observation::common::{inspect_again, present},
    },
    hold::HoldCode,
    record::{
        Ambiguity, DeleteReason, EventKind, FailureFacts, HookMark, NodeStage, Remains, StepEnd,
    },
    redact::Redacted,
};
use alloc::format;

/// Records that the hook at `point` succeeded. Its step is already settled.
pub(super) fn completed(f: &mut NodeUpdate<'_>, point: HookPoint) {
    let Some(mark) = f.record.hook_mark(point) else { return };
    f.record.hooks.pass(mark);
    f.record.hooks.completed = f.record.hooks.completed.max(Some(mark));
    f.record.retry = None;
    f.hooked = Some(point);
    f.emit(EventKind::Hook { point, completed: true });
}

/// Records that the hook at `point` definitely failed. Its step is already settled.
pub(super) fn failed(f: &mut NodeUpdate<'_>, point: HookPoint, facts: FailureFacts) {
    if point.is_of_start() && f.record.deletion.is_none() {
        let remains = remains(&f.record.stage);
        return super::failure::mistake::fail(f, facts, remains, true);
    }
    let command = Some(ActionKind::Hook(point));
    f.emit(EventKind::Failure { command, message: facts.message.clone() });
    let permanent = matches!(facts.class, FailureClass::Auth | FailureClass::Invalid);
    if permanent || classify::is_last_try(f) {
        skip(f, point);
    } else {
        classify::retry_later(f, &facts.message);
    }
}

/// Continues without the hook at `point`.
pub(super) fn skip(f: &mut NodeUpdate<'_>, point: HookPoint) {
    f.record.retry = None;
    if let Some(mark) = f.record.hook_mark(point) {
        f.record.hooks.pass(mark);
        f.emit(EventKind::Hook { point, completed: false });
    }
}

/// Handles a hook whose outcome cannot be determined.
fn outcome_unknown(f: &mut NodeUpdate<'_>, mark: HookMark, why: &str) {
    f.record.ambiguity = None;
    f.record.retry = None;
    f.hooked = Some(mark.point);
    let deletion = f.record.deletion.map(|deletion| deletion.reason);
    match deletion {
        Some(_) if mark.point.is_of_start() => {}
        Some(DeleteReason::Undesired) => skip(f, mark.point),
        Some(
            DeleteReason::Replaced
            | DeleteReason::Failed
            | DeleteReason::Rerun
            | DeleteReason::Superseded,
        )
        | None => {
            f.record.hooks.doubt = Some(mark);
            let text = format!(
                "the {} hook {why}; check its effects, then release the slot to count it as \
                 completed",
                mark.point.as_str()
            );
            classify::hold(f, HoldCode::HookUnknown, &Redacted::new(&text));
        }
    }
}

/// Counts the hook with the unknown outcome as completed, after an operator released the slot.
pub(super) fn count_as_completed(f: &mut NodeUpdate<'_>) {
    if let Some(mark) = f.record.hooks.doubt.take() {
        f.record.hooks.pass(mark);
        f.record.hooks.completed = f.record.hooks.completed.max(Some(mark));
    }
}

/// Resolves the unknown outcome of a hook from an inspection that found the attempt.
pub(super) fn resolve(
    f: &mut NodeUpdate<'_>,
    open: &Ambiguity,
    point: HookPoint,
    seen: Inspection,
) {
    let Inspection::Present { lease, endpoint, workload, hook } = seen else { return };
    let Some(mark) = f.record.hook_mark(point) else {
        return f.preempt("the node continued without the hook");
    };
    let session = Some(mark.session);
    let own = session_key(f.record.attempt.uuid, ActionKind::Hook(point), session);
    match hook {
        HookSight::Begun { key, state } if key == own => ended(f, open, mark, state),
        HookSight::Begun { .. } | HookSight::Nothing => not_started(f, point),
        HookSight::Untold => {
            outcome_unknown(f, mark, "may have run, but the provider cannot confirm it");
        }
    }
    // The exit of a workload that is being stopped is not a failure.
    if !f.record.is_open() && !f.record.is_stopping() {
        let _same_record = present(f, lease, endpoint, workload);
    }
}

fn ended(f: &mut NodeUpdate<'_>, open: &Ambiguity, mark: HookMark, state: HookState) {
    let point = mark.point;
    match state {
        HookState::Running if f.now < open.since.after(open.command.timeout(&f.record.policy)) => {
            let _again = inspect_again(f, open.clone());
        }
        HookState::Running => outcome_unknown(f, mark, "is still running after its timeout"),
        HookState::Ended { status: ExitStatus::Unknown, .. } => {
            outcome_unknown(f, mark, "was started, but its exit status is unknown");
        }
        HookState::Ended { status: ExitStatus::Code(0), .. } => {
            f.settle(StepEnd::Verified, Redacted::default());
            f.record.ambiguity = None;
            f.emit(EventKind::Adopted(ActionKind::Hook(point)));
            completed(f, point);
        }
        HookState::Ended { status, tail } => {
            let message = exit_text(point, &status, &tail);
            let kind = (FailureClass::Workload, Certainty::Definite);
            f.settle_failed(StepEnd::NoEffect, kind, message.clone());
            f.record.ambiguity = None;
            failed(f, point, FailureFacts { at: f.now, class: FailureClass::Workload, message });
        }
    }
}

/// The hook definitely did not start, so it is retried until its tries are used up.
fn not_started(f: &mut NodeUpdate<'_>, point: HookPoint) {
    f.settle(StepEnd::NoEffect, Redacted::new("the hook was not started"));
    f.record.ambiguity = None;
    if classify::tried_enough(f) {
        let message = classify::never_started(f, &format!("the {} hook", point.as_str()));
        let class = FailureClass::Unavailable;
        failed(f, point, FailureFacts { at: f.now, class, message });
    }
}

fn remains(stage: &NodeStage) -> Remains {
    if let NodeStage::BootstrapRunning { lease, session, .. } = stage {
        return Remains::Session { lease: lease.clone(), session: session.clone() };
    }
    let lease = stage.lease().cloned();
    lease.map_or(Remains::Nothing, |lease| Remains::Lease { lease })
}

fn exit_text(point: HookPoint, status: &ExitStatus, tail: &Redacted) -> Redacted {
    let how = exit_text::describe_exit(status);
    let text = format!("the {} hook {how}: {tail}", point.as_str());
    Redacted::new(text.trim_end_matches([':', ' ']))
}
