//! Folds the exit of a workload.
//!
//! | Exit | Result |
//! |---|---|
//! | Status 0 of a job, or of a service that is restarted only after failures | The node is complete |
//! | Status 0 of another service that has run for a while, unless its machine is rented | It is replaced, and no failure is counted |
//! | An unknown status of a job that cannot resume | The slot is held, because the job may have done its work |
//! | Another status of a job that neither resumes nor sets `attempts` | The slot is held, because the job may have had its effect |
//! | Any other | A failure: the workload restarts on its lease, or the attempt fails |
//!
//! The exit may be reported, or found by an inspection. Both end in [`ended`].

use crate::{
    desired::GroupKind,
    effect::{ExitStatus, FailureClass},
    exit_text,
    fold::{
        failure::{classify, crash_loop, in_place},
        node_update::NodeUpdate,
        stages::{self, without_workload},
        trial,
        verdict::Verdict,
    },
    hold::HoldCode,
    record::{EventKind, FailureFacts, LeaseFacts, NodeStage, ProviderMetadata, Remains},
    redact::Redacted,
};

/// Folds a report that `workload` exited.
pub fn fold_exit(
    node: &mut NodeUpdate<'_>,
    workload: &ProviderMetadata,
    status: &ExitStatus,
    tail: &Redacted,
) -> Verdict {
    // The exit of a workload that is being stopped is no failure. The result of the stop records
    // it.
    if !node.record.ends_by_itself() {
        return Verdict::Unchanged;
    }

    let Some((lease, known)) = node.record.stage.lease().zip(node.record.stage.workload()) else {
        return Verdict::Unchanged;
    };
    // The report is about an earlier session of this attempt.
    if known != workload {
        return Verdict::Stale;
    }

    let lease = lease.clone();
    node.preempt("the workload exited before the step finished");
    trial::note_exit(node, status, tail);
    ended(node, lease, status, exit_text::of_workload(node.record, status, tail));
    Verdict::Applied
}

/// Applies the exit of the record's workload. `message` describes it for display.
pub fn ended(node: &mut NodeUpdate<'_>, lease: LeaseFacts, status: &ExitStatus, message: Redacted) {
    let is_success = *status == ExitStatus::Code(0);
    if is_success && node.record.may_complete() {
        return complete(node);
    }

    let is_job = node.record.policy.kind == GroupKind::Job;
    if *status == ExitStatus::Unknown && is_job && !node.record.is_resumable() {
        return hold_unknown_exit(node, &message);
    }

    // An unknown status is that of a machine which was stopped or restarted.
    if *status != ExitStatus::Unknown {
        crash_loop::note_own_failure(node);
    }

    // The workload is gone, so only its lease remains.
    let facts = FailureFacts { at: node.now, class: FailureClass::Workload, message };
    if is_success && crash_loop::forgives_clean_exit(node) {
        classify::restart(node, facts, Remains::Lease { lease });
    } else {
        in_place::restart_or_fail(node, facts, Remains::Lease { lease });
    }

    // This comes last, because counting the failure clears the previous status.
    if let Some(retries) = &mut node.record.retries {
        retries.exit = Some(status.clone());
        if *status == ExitStatus::Unknown {
            retries.losses = retries.losses.saturating_add(1);
        }
    }
}

/// Like [`ended`], for a workload that exited before its start was recorded.
pub(super) fn ended_at_start(
    node: &mut NodeUpdate<'_>,
    lease: LeaseFacts,
    status: &ExitStatus,
    message: Redacted,
) {
    // The workload ran, so its session is used up. The next start counts as a restart, and one on
    // the same lease does not repeat the request that has ended.
    stages::started(node, ProviderMetadata::default());
    ended(node, lease, status, message);
}

/// Handles a workload that is gone before its exit was reported. Returns true if the node may have
/// completed, and so waits for the exit status.
pub(super) fn awaits_end(node: &mut NodeUpdate<'_>, message: &Redacted) -> bool {
    if !node.record.may_complete() {
        return false;
    }

    // The report of the exit may still arrive before the next try.
    if !classify::is_last_try(node) {
        classify::retry_later(node, message);
        return true;
    }

    // It has not come. A service can simply be started again, but a job may have done its work.
    if node.record.policy.kind == GroupKind::Service {
        return false;
    }
    hold_unknown_exit(node, message);
    true
}

/// Completes a job. The node keeps its lease, and its failures and suspicions are cleared.
fn complete(node: &mut NodeUpdate<'_>) {
    let now = node.now;
    let completed = Some(now);

    let next = match node.record.stage.clone() {
        // A short job can finish before it has joined.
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

    node.record.forget_failures();
    node.record.retry = None;
    node.record.missing_since = None;
    node.record.suspect_since = None;

    // A dry run assumes that the outputs arrive.
    if node.quiet {
        node.record.job = None;
    }

    node.enter(next);
    // `enter` keeps the old time for a node that was stable already.
    node.record.since = now;
    node.emit(EventKind::Completed);
}

/// Holds a job whose exit status is unknown. It may have done its work, so only an operator may
/// rerun it.
fn hold_unknown_exit(node: &mut NodeUpdate<'_>, message: &Redacted) {
    let stage = node.record.stage.clone();
    node.record.retry = None;
    node.record.missing_since = None;
    node.record.suspect_since = None;

    node.enter(without_workload(stage));
    classify::hold(node, HoldCode::ExitUnknown, message);
}

/// Reruns such a job as a new attempt, after its hold was released.
pub(super) fn run_again(node: &mut NodeUpdate<'_>) {
    let Some(lease) = node.record.stage.lease().cloned() else { return };

    // A failed attempt is replaced. This bypasses `classify::fail`, which would count a failure.
    let message = Redacted::new("its exit status is unknown, and it was released to run again");
    let failure = FailureFacts { at: node.now, class: FailureClass::Workload, message };
    node.enter(NodeStage::Failed { failure, remains: Remains::Lease { lease } });
}
