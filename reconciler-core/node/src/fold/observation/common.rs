//! Helpers shared by inspections and listings.

use crate::{
    effect::{CommandKind, ExitStatus, FailureClass, WorkloadState},
    exit_text,
    fold::{
        exit, failure::classify, node_update::NodeUpdate, observation::adopt_workload,
        verdict::Verdict,
    },
    record::{
        Ambiguity, Endpoint, EventKind, FailureFacts, LeaseFacts, NodeStage, ProviderMetadata,
        Remains, delay,
    },
    redact::Redacted,
};
use alloc::boxed::Box;

/// Schedules the next inspection after an inconclusive one, with exponential backoff.
pub(crate) fn inspect_again(f: &mut NodeUpdate<'_>, mut open: Ambiguity) -> Verdict {
    let nth = open.looks;
    open.looks = nth.saturating_add(1);
    let wait = delay(&f.record.policy.restart, nth, f.record.attempt);
    open.look_at = f.now.after(wait);
    f.record.ambiguity = Some(Box::new(open));
    Verdict::Applied
}

/// Folds an attempt that exists and has no open step.
pub(crate) fn present(
    f: &mut NodeUpdate<'_>,
    lease: LeaseFacts,
    endpoint: Option<Endpoint>,
    workload: WorkloadState,
) -> Verdict {
    if f.record.stage.lease().is_none() {
        return found(f, lease, endpoint, workload);
    }
    if matches!(workload, WorkloadState::Exited { .. }) && fails_if_lost(f, &lease) {
        return Verdict::Applied;
    }
    let mut was_suspected = f.record.missing_since.take().is_some();
    if !matches!(workload, WorkloadState::Unknown) {
        was_suspected |= f.record.suspect_since.take().is_some();
    }
    if let (NodeStage::LeaseCreated { endpoint: known @ None, .. }, Some(_)) =
        (&mut f.record.stage, &endpoint)
    {
        *known = endpoint;
        return Verdict::Applied;
    }
    let failed = matches!(f.record.stage, NodeStage::Failed { .. });
    let runs = f.record.stage.has_workload() && !failed && f.record.deletion.is_none();
    let end = match workload {
        WorkloadState::Exited { status, tail } => {
            if runs {
                crate::fold::trial::note_exit(f, &status, &tail);
            }
            let message = exit_text::of_workload(f.record, &status, &tail);
            Some((status, message))
        }
        WorkloadState::Absent => {
            Some((ExitStatus::Unknown, Redacted::new("its lease has no workload")))
        }
        WorkloadState::Running { .. } | WorkloadState::Unknown => None,
    };
    let lease = f.record.stage.lease().cloned();
    let Some(((status, message), lease)) = end.filter(|_| runs).zip(lease) else {
        return if was_suspected { Verdict::Applied } else { Verdict::Unchanged };
    };
    exit::ended(f, lease, &status, message);
    Verdict::Applied
}

/// Fails the attempt if the provider reports in `seen` that its machine can run no workload.
fn fails_if_lost(f: &mut NodeUpdate<'_>, seen: &LeaseFacts) -> bool {
    let is_needed = f.record.is_live() && !f.record.is_completed();
    let own = f.record.stage.lease().filter(|known| is_needed && known.id == seen.id);
    let Some((why, lease)) = seen.handle.get(ProviderMetadata::LOST).zip(own) else { return false };
    let (class, message) = (FailureClass::Unavailable, Redacted::new(why));
    let remains = Remains::Lease { lease: lease.clone() };
    classify::fail(f, FailureFacts { at: f.now, class, message }, remains);
    // Nothing can be fetched from it any more.
    let session = f.record.next_session;
    f.record.job.iter_mut().for_each(|job| job.is_final_before = Some(session));
    true
}

/// Adopts a lease that was thought to be gone or never created, so that it cannot leak.
pub fn found(
    f: &mut NodeUpdate<'_>,
    lease: LeaseFacts,
    endpoint: Option<Endpoint>,
    workload: WorkloadState,
) -> Verdict {
    let next = match f.record.stage.clone() {
        NodeStage::New => NodeStage::LeaseCreated { lease, endpoint, probe_at: None },
        NodeStage::Failed { failure, .. } => {
            NodeStage::Failed { failure, remains: Remains::Lease { lease } }
        }
        NodeStage::LeaseRequested
        | NodeStage::LeaseCreated { .. }
        | NodeStage::EndpointKnown { .. }
        | NodeStage::BootstrapRunning { .. }
        | NodeStage::SwactorJoined { .. }
        | NodeStage::HandedOff { .. }
        | NodeStage::Dormant { .. }
        | NodeStage::Destroyed { .. } => return Verdict::Unchanged,
    };
    f.record.missing_since = None;
    f.emit(EventKind::Adopted(CommandKind::CreateLease.into()));
    f.enter(next);
    adopt_workload::adopt_with_lease(f, workload);
    Verdict::Applied
}
