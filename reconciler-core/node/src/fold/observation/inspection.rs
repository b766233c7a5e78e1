//! Folds an inspection by id, which resolves an unknown outcome or proves an absence.

use crate::{
    desired::HookPoint,
    effect::{ActionKind, CommandKind, ExitStatus, FailureClass, Inspection, WorkloadState},
    exit_text,
    fold::{
        exit,
        failure::{classify, stalled},
        hooks,
        node_update::{NodeUpdate, ambiguity},
        observation::{adopt_workload, common::present, verify},
        stages,
        verdict::Verdict,
    },
    id::SessionId,
    limits,
    record::{Ambiguity, EventKind, FailureFacts, NodeStage, Remains, StepEnd},
    redact::Redacted,
    time::Millis,
};
use alloc::boxed::Box;

/// Folds an inspection. `idle` is the value of `NodeRecord::idle_before` when it was requested.
pub fn fold_requested_inspection(
    f: &mut NodeUpdate<'_>,
    inspection: Inspection,
    visibility: Millis,
    idle: Option<SessionId>,
) -> Verdict {
    let (Some(_), Inspection::Present { lease, workload, .. }) = (idle, &inspection) else {
        return fold_inspection(f, inspection, visibility);
    };
    if idle != f.record.idle_before() {
        // The inspection predates a start, so it says nothing about the new workload.
        let why = Redacted::new("the node changed during the inspection");
        return fold_inspection(f, Inspection::Unknown { why }, visibility);
    }
    let own = f.record.stage.lease().is_some_and(|known| known.id == lease.id);
    let workload = workload.clone();
    let verdict = fold_inspection(f, inspection, visibility);
    let (true, WorkloadState::Running { workload }) = (own, workload) else { return verdict };
    // This may be our own start taking effect late, so the post-start hook still has to run.
    adopt_workload::adopt(f, workload, HookPoint::PreStart);
    Verdict::Applied
}

/// Folds one inspection of the record's attempt.
pub fn fold_inspection(
    f: &mut NodeUpdate<'_>,
    inspection: Inspection,
    visibility: Millis,
) -> Verdict {
    if f.record.pending.is_some() {
        // The effect in flight will report its own result.
        return Verdict::Unchanged;
    }
    match (f.record.ambiguity.clone(), inspection) {
        (Some(open), Inspection::Unknown { why }) => {
            stalled::inspection_failed(f, *open, &why);
            Verdict::Applied
        }
        (Some(open), Inspection::Absent) => absent_after_effect(f, *open, visibility),
        (Some(open), seen @ Inspection::Present { .. }) => {
            match open.command {
                action if verify::is_accepted(f.record, action) => verify::resolve(f, *open, seen),
                ActionKind::Hook(point) => hooks::resolve(f, &open, point, seen),
                ActionKind::Command(command) => resolve(f, &open, command, seen),
            }
            Verdict::Applied
        }
        (None, Inspection::Unknown { .. }) => Verdict::Unchanged,
        (None, Inspection::Absent) => absent(f, visibility),
        (None, Inspection::Present { lease, endpoint, workload, hook: _ }) => {
            present(f, lease, endpoint, workload)
        }
    }
}

/// Handles an absent attempt while the outcome of an effect is unknown.
fn absent_after_effect(f: &mut NodeUpdate<'_>, mut open: Ambiguity, visibility: Millis) -> Verdict {
    let accepted = verify::is_accepted(f.record, open.command);
    let creates = open.command == CommandKind::CreateLease && !accepted;
    let first = *open.first_miss.get_or_insert(f.now);
    let young = !f.record.stage.is_ready() && f.now.since(f.record.since) < visibility;
    if (creates || young) && f.now.since(first) < visibility {
        // The lease may exist but not be visible yet. A second miss after the delay is proof.
        open.look_at = first.after(visibility);
        if accepted {
            open.look_at = open.look_at.min(f.now.after(limits::ENDPOINT_PROBE));
        }
        f.record.ambiguity = Some(Box::new(open));
        return Verdict::Applied;
    }
    let stops = open.command == CommandKind::CancelBootstrap && f.record.deletion.is_none();
    let ends =
        open.command == CommandKind::DestroyLease || open.command == CommandKind::CancelBootstrap;
    let cleanup = ends && !stops;
    let message = match (creates, cleanup) {
        (true, _) => "the lease was not created",
        (false, true) => "",
        (false, false) => "the lease is gone",
    };
    let end = match (cleanup, accepted && open.command == CommandKind::CreateLease) {
        (true, _) => StepEnd::Verified,
        (false, true) => StepEnd::NotDone,
        (false, false) => StepEnd::NoEffect,
    };
    f.settle(end, Redacted::new(message));
    f.record.ambiguity = None;
    let stage = f.record.stage.clone();
    if cleanup || f.record.deletion.is_some() {
        stages::lease_gone(f, stage);
    } else {
        let lost = classify::lost(f.now, message);
        if creates {
            // The lease was never created, so retry with the same attempt and idempotency key.
            f.record.retry = None;
            classify::charge(f, &lost);
            f.enter(NodeStage::New);
        } else {
            classify::fail(f, lost, Remains::Nothing);
        }
    }
    Verdict::Applied
}

/// Handles an existing attempt while the outcome of a command is unknown.
fn resolve(f: &mut NodeUpdate<'_>, open: &Ambiguity, command: CommandKind, seen: Inspection) {
    let Inspection::Present { lease, endpoint, workload, hook: _ } = seen else { return };
    let stage = f.record.stage.clone();
    let is_unknown = matches!(workload, WorkloadState::Unknown);
    let about_workload = match command {
        CommandKind::StartBootstrap | CommandKind::CancelBootstrap => true,
        // Closing a session that has not failed yet is idempotent, so it is simply repeated.
        CommandKind::BootstrapConvergenceObserved => f.record.retry.is_some(),
        CommandKind::CreateLease | CommandKind::LookupEndpoint | CommandKind::DestroyLease => false,
    };
    if about_workload && is_unknown {
        return stalled::workload_unknown(f, open.clone());
    }
    let happened = happened(command, &workload);
    f.settle(if happened { StepEnd::Verified } else { StepEnd::NoEffect }, Redacted::default());
    f.record.ambiguity = None;
    if happened {
        f.record.retry = None;
        f.emit(EventKind::Adopted(open.command));
    }
    match (command, workload) {
        (CommandKind::CreateLease, workload) => {
            f.enter(NodeStage::LeaseCreated { lease, endpoint, probe_at: None });
            adopt_workload::adopt_with_lease(f, workload);
        }
        (CommandKind::StartBootstrap, WorkloadState::Running { workload }) => {
            stages::started(f, workload);
        }
        (CommandKind::CancelBootstrap, WorkloadState::Absent | WorkloadState::Exited { .. }) => {
            stages::stopped(f, stage);
        }
        (CommandKind::StartBootstrap, WorkloadState::Absent) if classify::tried_enough(f) => {
            let message = classify::never_started(f, "the workload");
            let facts = FailureFacts { at: f.now, class: FailureClass::Unavailable, message };
            classify::fail(f, facts, Remains::Lease { lease });
        }
        (CommandKind::BootstrapConvergenceObserved, WorkloadState::Running { .. })
            if classify::tried_enough(f) =>
        {
            fail_handoff(f, stage);
        }
        (CommandKind::LookupEndpoint | CommandKind::BootstrapConvergenceObserved, seen) => {
            let _verdict = present(f, lease, endpoint, seen);
        }
        (CommandKind::StartBootstrap, WorkloadState::Exited { status, tail })
            if f.record.deletion.is_none() =>
        {
            // The exit may belong to an earlier session of this attempt, so the status is unknown.
            let again = f.record.next_session > SessionId::new(1);
            let status = if again { ExitStatus::Unknown } else { status };
            let message = exit_text::of_workload(f.record, &status, &tail);
            crate::fold::trial::note_exit(f, &status, &tail);
            exit::ended_at_start(f, lease, &status, message);
        }
        (CommandKind::StartBootstrap, WorkloadState::Exited { .. }) => {
            // The node is being deleted, but its workload has run and may have left outputs.
            f.record.next_session = f.record.next_session.next();
        }
        (
            CommandKind::StartBootstrap | CommandKind::CancelBootstrap | CommandKind::DestroyLease,
            _,
        ) => {}
    }
}

/// True if the workload's state shows that the command took effect.
const fn happened(command: CommandKind, seen: &WorkloadState) -> bool {
    match command {
        CommandKind::CreateLease => true,
        CommandKind::StartBootstrap => !matches!(seen, WorkloadState::Absent),
        CommandKind::CancelBootstrap => !matches!(seen, WorkloadState::Running { .. }),
        CommandKind::LookupEndpoint
        | CommandKind::DestroyLease
        | CommandKind::BootstrapConvergenceObserved => false,
    }
}

/// Fails the attempt because all tries to close its session failed.
fn fail_handoff(f: &mut NodeUpdate<'_>, stage: NodeStage) {
    let NodeStage::SwactorJoined { lease, session, .. } = stage else { return };
    let message = Redacted::new("its bootstrap session could not be closed in three tries");
    let facts = FailureFacts { at: f.now, class: FailureClass::Unavailable, message };
    classify::fail(f, facts, Remains::Session { lease, session });
}

/// Handles an absent attempt that has no open step.
fn absent(f: &mut NodeUpdate<'_>, visibility: Millis) -> Verdict {
    if f.record.stage.lease().is_none() || f.record.is_completed() {
        // A completed job stays completed even if its lease is gone.
        return Verdict::Unchanged;
    }
    let new = matches!(f.record.stage, NodeStage::LeaseCreated { .. });
    if new && f.now.since(f.record.since) < visibility {
        return Verdict::Unchanged;
    }
    f.record.retry = None;
    if f.record.deletion.is_some() || matches!(f.record.stage, NodeStage::Failed { .. }) {
        let stage = f.record.stage.clone();
        stages::lease_gone(f, stage);
    } else {
        let lost = classify::lost(f.now, "the provider reports that the lease does not exist");
        classify::fail(f, lost, Remains::Nothing);
    }
    Verdict::Applied
}

/// Folds a successful destroy. The lease is forgotten only once an inspection shows that it is
/// gone.
pub fn fold_released(f: &mut NodeUpdate<'_>, seen: Option<&Inspection>) {
    match seen {
        Some(Inspection::Absent) => {
            f.settle(StepEnd::Verified, Redacted::default());
            f.record.pending = None;
            f.record.retry = None;
            let stage = f.record.stage.clone();
            stages::lease_gone(f, stage);
        }
        Some(Inspection::Present { .. }) => {
            let message =
                Redacted::new("the provider reported success, but the lease still exists");
            f.settle(StepEnd::NotDone, message.clone());
            f.record.pending = None;
            f.emit(EventKind::Failure {
                command: Some(CommandKind::DestroyLease.into()),
                message: message.clone(),
            });
            classify::retry_later(f, &message);
        }
        Some(Inspection::Unknown { .. }) | None => {
            let Some(pending) = f.record.pending.take() else { return };
            let mut open = ambiguity(&pending, f.now);
            open.look_at = f.now.after(limits::ENDPOINT_PROBE);
            f.record.ambiguity = Some(Box::new(open));
            f.settle(
                StepEnd::Ambiguous,
                Redacted::new("no inspection has confirmed that the lease is gone"),
            );
        }
    }
}
