//! Folds an inspection by id, which resolves an unknown outcome or proves an absence.
//!
//! [`fold_inspection`] goes by the answer, and by whether the record has a step of unknown outcome:
//!
//! | The attempt is | With an unknown outcome | Without |
//! |---|---|---|
//! | Present | `resolve` works out whether the step took effect | `present` notices an exit or a new endpoint |
//! | Absent | `absent_after_effect` | `absent`: the lease is lost |
//! | Unknown | It is inspected again, and held after three tries | Nothing changes |
//!
//! A failed inspection never counts as an absence. Nor does a miss of a lease that is so new that
//! its provider may not show it yet. This relies on `visibility`, the longest time that a new
//! resource stays invisible at that provider.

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
        stages, trial,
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
///
/// If the record had a lease without a workload for all that time, a running workload is adopted.
pub fn fold_requested_inspection(
    node: &mut NodeUpdate<'_>,
    inspection: Inspection,
    visibility: Millis,
    idle: Option<SessionId>,
) -> Verdict {
    let (Some(_), Inspection::Present { lease, workload, .. }) = (idle, &inspection) else {
        return fold_inspection(node, inspection, visibility);
    };

    // The inspection predates a start, so it says nothing about the new workload.
    if idle != node.record.idle_before() {
        let why = Redacted::new("the node changed during the inspection");
        return fold_inspection(node, Inspection::Unknown { why }, visibility);
    }

    let is_own_lease = node.record.stage.lease().is_some_and(|known| known.id == lease.id);
    let workload = workload.clone();
    let verdict = fold_inspection(node, inspection, visibility);

    // This may be our own start taking effect late, so the post-start hook still has to run.
    if is_own_lease && let WorkloadState::Running { workload } = workload {
        adopt_workload::adopt(node, workload, HookPoint::PreStart);
        return Verdict::Applied;
    }

    verdict
}

/// Folds one inspection of the record's attempt.
pub fn fold_inspection(
    node: &mut NodeUpdate<'_>,
    inspection: Inspection,
    visibility: Millis,
) -> Verdict {
    // The effect in flight will report its own result.
    if node.record.pending.is_some() {
        return Verdict::Unchanged;
    }

    match (node.record.ambiguity.clone(), inspection) {
        (Some(open), Inspection::Unknown { why }) => {
            stalled::inspection_failed(node, *open, &why);
            Verdict::Applied
        }
        (Some(open), Inspection::Absent) => absent_after_effect(node, *open, visibility),
        (Some(open), seen @ Inspection::Present { .. }) => {
            let is_accepted = verify::is_accepted(node.record, open.command);
            match open.command {
                // The provider has reported success, and only the confirmation was missing.
                _ if is_accepted => verify::resolve(node, *open, seen),
                ActionKind::Hook(point) => hooks::resolve(node, &open, point, seen),
                ActionKind::Command(command) => resolve(node, &open, command, seen),
            }
            Verdict::Applied
        }

        (None, Inspection::Unknown { .. }) => Verdict::Unchanged,
        (None, Inspection::Absent) => absent(node, visibility),
        (None, Inspection::Present { lease, endpoint, workload, hook: _ }) => {
            present(node, lease, endpoint, workload)
        }
    }
}

/// Handles an absent attempt while the outcome of an effect is unknown.
fn absent_after_effect(
    node: &mut NodeUpdate<'_>,
    mut open: Ambiguity,
    visibility: Millis,
) -> Verdict {
    let now = node.now;
    let is_accepted = verify::is_accepted(node.record, open.command);
    let is_unanswered_create = open.command == CommandKind::CreateLease && !is_accepted;

    // A new lease may exist but not be visible yet. A second miss after the delay is proof.
    let first_miss = *open.first_miss.get_or_insert(now);
    let is_young = !node.record.stage.is_ready() && now.since(node.record.since) < visibility;
    if (is_unanswered_create || is_young) && now.since(first_miss) < visibility {
        open.look_at = first_miss.after(visibility);
        // After a reported success the lease is expected to show up, so it is looked for sooner.
        if is_accepted {
            open.look_at = open.look_at.min(now.after(limits::ENDPOINT_PROBE));
        }
        node.record.ambiguity = Some(Box::new(open));
        return Verdict::Applied;
    }

    // The absence is proven, which is what a cleanup wanted. A stop outside a deletion is no
    // cleanup: it was meant to keep the lease.
    let is_deleting = node.record.deletion.is_some();
    let is_cleanup = open.command == CommandKind::DestroyLease
        || (open.command == CommandKind::CancelBootstrap && is_deleting);
    let (end, message) = if is_cleanup {
        (StepEnd::Verified, "")
    } else if is_unanswered_create {
        (StepEnd::NoEffect, "the lease was not created")
    } else if open.command == CommandKind::CreateLease {
        (StepEnd::NotDone, "the lease is gone")
    } else {
        (StepEnd::NoEffect, "the lease is gone")
    };
    node.settle(end, Redacted::new(message));
    node.record.ambiguity = None;

    if is_cleanup || is_deleting {
        stages::lease_gone(node, node.record.stage.clone());
    } else if is_unanswered_create {
        // The lease was never created, so retry with the same attempt and idempotency key.
        node.record.retry = None;
        classify::charge(node, &classify::lost(now, message));
        node.enter(NodeStage::New);
    } else {
        classify::fail(node, classify::lost(now, message), Remains::Nothing);
    }

    Verdict::Applied
}

/// Handles an existing attempt while the outcome of a command is unknown.
fn resolve(node: &mut NodeUpdate<'_>, open: &Ambiguity, command: CommandKind, seen: Inspection) {
    let Inspection::Present { lease, endpoint, mut workload, hook: _ } = seen else { return };
    let stage = node.record.stage.clone();

    // A workload that its cluster is about to restart has not been stopped.
    if command == CommandKind::CancelBootstrap
        && matches!(workload, WorkloadState::Exited { .. })
        && let Some(known) = node.record.self_healing_workload()
    {
        workload = WorkloadState::Running { workload: known.clone() };
    }

    // Seeing the lease does not settle a command that acts on the workload.
    let needs_workload = match command {
        CommandKind::StartBootstrap | CommandKind::CancelBootstrap => true,
        // Closing a session that has not failed yet is idempotent, so it is simply repeated.
        CommandKind::BootstrapConvergenceObserved => node.record.retry.is_some(),
        CommandKind::CreateLease | CommandKind::LookupEndpoint | CommandKind::DestroyLease => false,
    };
    if needs_workload && matches!(workload, WorkloadState::Unknown) {
        return stalled::workload_unknown(node, open.clone());
    }

    // The outcome is known now. A step without effect keeps its retry, and so its count of tries.
    let happened = happened(command, &workload);
    node.settle(if happened { StepEnd::Verified } else { StepEnd::NoEffect }, Redacted::default());
    node.record.ambiguity = None;
    if happened {
        node.record.retry = None;
        node.emit(EventKind::Adopted(open.command));
    }

    match (command, workload) {
        // The command took effect, so the record moves on as if its result had arrived.
        (CommandKind::CreateLease, workload) => {
            node.enter(NodeStage::LeaseCreated { lease, endpoint, probe_at: None });
            adopt_workload::adopt_with_lease(node, workload);
        }
        (CommandKind::StartBootstrap, WorkloadState::Running { workload }) => {
            stages::started(node, workload);
        }
        (CommandKind::CancelBootstrap, WorkloadState::Absent | WorkloadState::Exited { .. }) => {
            stages::stopped(node, stage);
        }

        // The start took effect, but the workload has already ended.
        (CommandKind::StartBootstrap, WorkloadState::Exited { status, tail })
            if node.record.deletion.is_none() =>
        {
            // The exit may belong to an earlier session of this attempt, so the status is unknown.
            let has_run_before = node.record.next_session > SessionId::new(1);
            let status = if has_run_before { ExitStatus::Unknown } else { status };

            let message = exit_text::of_workload(node.record, &status, &tail);
            trial::note_exit(node, &status, &tail);
            exit::ended_at_start(node, lease, &status, message);
        }
        (CommandKind::StartBootstrap, WorkloadState::Exited { .. }) => {
            // The node is being deleted, but its workload has run and may have left outputs.
            node.record.next_session = node.record.next_session.next();
        }

        // The command took no effect, and has no try left.
        (CommandKind::StartBootstrap, WorkloadState::Absent) if classify::tried_enough(node) => {
            let message = classify::never_started(node, "the workload");
            let facts = FailureFacts { at: node.now, class: FailureClass::Unavailable, message };
            classify::fail(node, facts, Remains::Lease { lease });
        }
        (CommandKind::BootstrapConvergenceObserved, WorkloadState::Running { .. })
            if classify::tried_enough(node) =>
        {
            fail_handoff(node, stage);
        }

        // These two leave no trace, but the inspection may show the endpoint or an exit.
        (CommandKind::LookupEndpoint | CommandKind::BootstrapConvergenceObserved, seen) => {
            let _verdict = present(node, lease, endpoint, seen);
        }

        // The stage stays as it is, so a later pass can repeat the command.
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
fn fail_handoff(node: &mut NodeUpdate<'_>, stage: NodeStage) {
    let NodeStage::SwactorJoined { lease, session, .. } = stage else { return };

    let message = Redacted::new("its bootstrap session could not be closed in three tries");
    let facts = FailureFacts { at: node.now, class: FailureClass::Unavailable, message };
    classify::fail(node, facts, Remains::Session { lease, session });
}

/// Handles an absent attempt that has no open step.
fn absent(node: &mut NodeUpdate<'_>, visibility: Millis) -> Verdict {
    // Without a lease there is nothing to lose, and a completed job stays completed.
    if node.record.stage.lease().is_none() || node.record.is_completed() {
        return Verdict::Unchanged;
    }

    // The provider may not show a new lease yet.
    let is_new = matches!(node.record.stage, NodeStage::LeaseCreated { .. });
    if is_new && node.now.since(node.record.since) < visibility {
        return Verdict::Unchanged;
    }

    node.record.retry = None;
    if node.record.deletion.is_some() || matches!(node.record.stage, NodeStage::Failed { .. }) {
        // The lease was to be destroyed anyway, so this is no new failure.
        stages::lease_gone(node, node.record.stage.clone());
    } else {
        let lost = classify::lost(node.now, "the provider reports that the lease does not exist");
        classify::fail(node, lost, Remains::Nothing);
    }

    Verdict::Applied
}

/// Folds a successful destroy. The lease is forgotten only once an inspection shows that it is
/// gone.
pub fn fold_released(node: &mut NodeUpdate<'_>, seen: Option<&Inspection>) {
    match seen {
        Some(Inspection::Absent) => {
            node.settle(StepEnd::Verified, Redacted::default());
            node.record.pending = None;
            node.record.retry = None;
            stages::lease_gone(node, node.record.stage.clone());
        }

        // A destroy is idempotent, so it is simply repeated.
        Some(Inspection::Present { .. }) => {
            let message =
                Redacted::new("the provider reported success, but the lease still exists");
            node.settle(StepEnd::NotDone, message.clone());
            node.record.pending = None;

            let command = Some(CommandKind::DestroyLease.into());
            node.emit(EventKind::Failure { command, message: message.clone() });
            classify::retry_later(node, &message);
        }

        // The step stays open until a later inspection answers.
        Some(Inspection::Unknown { .. }) | None => {
            let Some(pending) = node.record.pending.take() else { return };
            let mut open = ambiguity(&pending, node.now);
            open.look_at = node.now.after(limits::ENDPOINT_PROBE);
            node.record.ambiguity = Some(Box::new(open));

            let message = Redacted::new("no inspection has confirmed that the lease is gone");
            node.settle(StepEnd::Ambiguous, message);
        }
    }
}
