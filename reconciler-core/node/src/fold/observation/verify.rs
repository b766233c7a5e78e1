//! Checks a provider's report of success against an inspection. A step is verified only if the two
//! agree.
//!
//! If the inspection is inconclusive, the record keeps the provider's answer (a lease id must never
//! be lost), and the step stays ambiguous until a later inspection confirms or refutes it.

use crate::{
    desired::HookPoint,
    effect::{ActionKind, CommandKind, EffectOutcome, Inspection, WorkloadState},
    fold::{
        effect_result::{apply_outcome, verified},
        failure::{classify, stalled},
        node_update::{NodeUpdate, ambiguity},
        observation::{adopt_workload, common::present},
        stages,
    },
    record::{Ambiguity, EventKind, NodeRecord, NodeStage, StepEnd},
    redact::Redacted,
    time::Timestamp,
};
use alloc::boxed::Box;

const STILL_RUNNING: &str = "the provider reported success, but the workload is still running";

/// Folds a successful effect together with the inspection that followed it.
pub(crate) fn accepted(f: &mut NodeUpdate<'_>, outcome: EffectOutcome, inspection: Inspection) {
    use EffectOutcome::{Cancelled, Closed, Endpoint, Hooked, Leased, Released, Started};
    use WorkloadState::{Absent, Exited, Running};
    match (&outcome, &inspection) {
        (Started { .. }, Inspection::Present { workload: Absent, .. })
        | (Leased { .. } | Started { .. }, Inspection::Absent | Inspection::Unknown { .. })
        | (Cancelled, Inspection::Unknown { .. }) => {
            f.record.retry = None;
            apply_outcome(f, outcome);
            await_inspection(f, &inspection);
        }
        (Closed, Inspection::Absent | Inspection::Unknown { .. }) => {
            await_inspection(f, &inspection);
        }
        (Closed, Inspection::Present { workload: Absent | Exited { .. }, .. }) => {
            f.preempt("the workload exited before the step finished");
            fold_present(f, inspection);
        }
        (Closed, Inspection::Present { workload: WorkloadState::Unknown, .. }) => {
            f.record.checks.get_or_insert_default().hides_workload = true;
            verified(f, outcome);
        }
        (Cancelled, Inspection::Present { workload: Running { .. }, .. }) => stop_had_no_effect(f),
        (Started { .. }, _) => {
            verified(f, outcome);
            // A workload may end before its start is reported.
            fold_present(f, inspection);
        }
        (Leased { .. } | Closed | Cancelled | Endpoint(_) | Hooked(_) | Released, _) => {
            verified(f, outcome);
        }
    }
}

/// True if the stage already reflects the provider's report that the ambiguous `action` succeeded.
pub(crate) fn is_accepted(record: &NodeRecord, action: ActionKind) -> bool {
    let ActionKind::Command(command) = action else { return false };
    match command {
        CommandKind::CreateLease => record.stage.lease().is_some(),
        CommandKind::StartBootstrap => record.stage.has_workload(),
        CommandKind::CancelBootstrap => !record.stage.has_workload(),
        CommandKind::LookupEndpoint
        | CommandKind::BootstrapConvergenceObserved
        | CommandKind::DestroyLease => false,
    }
}

/// Settles an accepted step by a later inspection that found the lease.
pub(crate) fn resolve(f: &mut NodeUpdate<'_>, mut open: Ambiguity, inspection: Inspection) {
    let Inspection::Present { workload, .. } = &inspection else { return };
    let refuted = match workload {
        WorkloadState::Absent if open.command == CommandKind::StartBootstrap => {
            if let Some(settle_at) = settling_until(f) {
                open.look_at = settle_at;
                f.record.ambiguity = Some(Box::new(open));
                return;
            }
            Some("the provider reported success, but the lease has no workload")
        }
        WorkloadState::Running { .. } if open.command == CommandKind::CancelBootstrap => {
            Some(STILL_RUNNING)
        }
        WorkloadState::Absent
        | WorkloadState::Running { .. }
        | WorkloadState::Exited { .. }
        | WorkloadState::Unknown => None,
    };
    match refuted {
        Some(why) => f.settle(StepEnd::NotDone, Redacted::new(why)),
        None => f.settle(StepEnd::Verified, Redacted::default()),
    }
    f.record.ambiguity = None;
    match (refuted, workload) {
        (Some(_), WorkloadState::Running { workload }) if f.record.deletion.is_none() => {
            adopt_workload::adopt(f, workload.clone(), HookPoint::PostStart);
        }
        _ => fold_present(f, inspection),
    }
}

/// Leaves the pending step ambiguous and schedules the next inspection.
fn await_inspection(f: &mut NodeUpdate<'_>, inspection: &Inspection) {
    let why = "the provider reported success, but no inspection has confirmed it";
    f.settle(StepEnd::Ambiguous, Redacted::new(why));
    let Some(pending) = f.record.pending.take() else { return };
    let mut open = ambiguity(&pending, f.now);
    match inspection {
        Inspection::Unknown { why } => return stalled::inspection_failed(f, open, why),
        // A provider may show a new workload late. It has until the settle time ends.
        Inspection::Present { .. } => open.look_at = settling_until(f).unwrap_or(f.now),
        Inspection::Absent => {}
    }
    f.record.ambiguity = Some(Box::new(open));
}

fn stop_had_no_effect(f: &mut NodeUpdate<'_>) {
    let message = Redacted::new(STILL_RUNNING);
    f.settle(StepEnd::NotDone, message.clone());
    f.record.pending = None;
    let command = Some(CommandKind::CancelBootstrap.into());
    f.emit(EventKind::Failure { command, message: message.clone() });
    if f.record.deletion.is_some() && classify::is_last_try(f) {
        // Destroying the lease ends its workload too.
        f.record.retry = None;
        f.enter(stages::without_workload(f.record.stage.clone()));
    } else {
        classify::retry_later(f, &message);
    }
}

/// The end of the workload's settle time, if it is still ahead.
fn settling_until(f: &NodeUpdate<'_>) -> Option<Timestamp> {
    let NodeStage::BootstrapRunning { settle_at, .. } = f.record.stage else { return None };
    (f.now < settle_at).then_some(settle_at)
}

fn fold_present(f: &mut NodeUpdate<'_>, inspection: Inspection) {
    if let Inspection::Present { lease, endpoint, workload, hook: _ } = inspection {
        let _verdict = present(f, lease, endpoint, workload);
    }
}
