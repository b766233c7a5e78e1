//! Folds the exit of a workload. A job that succeeds is complete, and so is a service that is
//! restarted only after failures. A job with an unknown exit status is held. Any other exit is a
//! failure.

use crate::{
    desired::GroupKind,
    effect::{ExitStatus, FailureClass},
    exit_text,
    fold::{
        failure::{classify, crash_loop, in_place},
        node_update::NodeUpdate,
        stages,
        stages::without_workload,
        verdict::Verdict,
    },
    hold::HoldCode,
    record::{EventKind, FailureFacts, LeaseFacts, NodeStage, ProviderMetadata, Remains},
    redact::Redacted,
};

/// Folds a report that `workload` exited.
pub fn fold_exit(
    f: &mut NodeUpdate<'_>,
    workload: &ProviderMetadata,
    status: &ExitStatus,
    tail: &Redacted,
) -> Verdict {
    if !f.record.ends_by_itself() {
        return Verdict::Unchanged;
    }
    let Some((lease, known)) = f.record.stage.lease().zip(f.record.stage.workload()) else {
        return Verdict::Unchanged;
    };
    if known != workload {
        // The report is about an earlier session of this attempt.
        return Verdict::Stale;
    }
    let lease = lease.clone();
    f.preempt("the workload exited before the step finished");
    super::trial::note_exit(f, status, tail);
    ended(f, lease, status, exit_text::of_workload(f.record, status, tail));
    Verdict::Applied
}

/// Applies the exit of the record's workload. `message` describes it for display.
pub fn ended(f: &mut NodeUpdate<'_>, lease: LeaseFacts, status: &ExitStatus, message: Redacted) {
    let job = f.record.policy.kind == GroupKind::Job;
    match status {
        ExitStatus::Code(0) if f.record.may_complete() => complete(f),
        ExitStatus::Unknown if job && !f.record.is_resumable() => hold_unknown_exit(f, &message),
        ExitStatus::Code(_) | ExitStatus::Signal(_) | ExitStatus::Unknown => {
            let facts = FailureFacts { at: f.now, class: FailureClass::Workload, message };
            if *status == ExitStatus::Code(0) && crash_loop::forgives_clean_exit(f) {
                classify::restart(f, facts, Remains::Lease { lease });
            } else {
                in_place::restart_or_fail(f, facts, Remains::Lease { lease });
            }
            if let Some(retries) = &mut f.record.retries {
                retries.exit = Some(status.clone());
            }
        }
    }
}

/// Like [`ended`], for a workload that exited before its start was recorded.
pub(super) fn ended_at_start(
    f: &mut NodeUpdate<'_>,
    lease: LeaseFacts,
    status: &ExitStatus,
    message: Redacted,
) {
    // The workload ran, so its session is used up. The next start counts as a restart, and one on the
    // same lease does not repeat the request that has ended.
    stages::started(f, ProviderMetadata::default());
    ended(f, lease, status, message);
}

/// Handles a workload that is gone before its exit was reported. Returns true if the node may have
/// completed, and so waits for the exit status.
pub(super) fn awaits_end(f: &mut NodeUpdate<'_>, message: &Redacted) -> bool {
    let is_service = f.record.policy.kind == GroupKind::Service;
    if !f.record.may_complete() || (is_service && classify::is_last_try(f)) {
        return false;
    }
    if classify::is_last_try(f) {
        hold_unknown_exit(f, message);
    } else {
        classify::retry_later(f, message);
    }
    true
}

/// Completes a job. The node keeps its lease, and its failures and suspicions are cleared.
fn complete(f: &mut NodeUpdate<'_>) {
    let now = f.now;
    let completed = Some(now);
    let next = match f.record.stage.clone() {
        NodeStage::BootstrapRunning { lease, endpoint, session, .. } => {
            let member = stages::member(session, now, now);
            NodeStage::Dormant { lease, endpoint, member, completed }
        }
        NodeStage::SwactorJoined { lease, endpoint, session, joined_at } => {
            let member = stages::member(session, joined_at, now);
            NodeStage::Dormant { lease, endpoint, member, completed }
        }
        NodeStage::HandedOff { lease, endpoint, member, .. }
        | NodeStage::Dormant { lease, endpoint, member, .. } => {
            NodeStage::Dormant { lease, endpoint, member, completed }
        }
        NodeStage::New
        | NodeStage::LeaseRequested
        | NodeStage::LeaseCreated { .. }
        | NodeStage::EndpointKnown { .. }
        | NodeStage::Failed { .. }
        | NodeStage::Destroyed { .. } => return,
    };
    f.record.forget_failures();
    f.record.retry = None;
    f.record.missing_since = None;
    f.record.suspect_since = None;
    if f.quiet {
        // A dry run assumes that the outputs arrive.
        f.record.job = None;
    }
    f.enter(next);
    f.record.since = now;
    f.emit(EventKind::Completed);
}

/// Holds a job whose exit status is unknown. It may have done its work, so only an operator may
/// rerun it.
fn hold_unknown_exit(f: &mut NodeUpdate<'_>, message: &Redacted) {
    let stage = f.record.stage.clone();
    f.record.retry = None;
    f.record.missing_since = None;
    f.record.suspect_since = None;
    f.enter(without_workload(stage));
    classify::hold(f, HoldCode::ExitUnknown, message);
}

/// Reruns such a job as a new attempt, after its hold was released.
pub(super) fn run_again(f: &mut NodeUpdate<'_>) {
    let Some(lease) = f.record.stage.lease().cloned() else { return };
    let message = Redacted::new("its exit status is unknown, and it was released to run again");
    let failure = FailureFacts { at: f.now, class: FailureClass::Workload, message };
    f.enter(NodeStage::Failed { failure, remains: Remains::Lease { lease } });
}
