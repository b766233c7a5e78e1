//! Folds a dispatch, the release of a hold, or the progress of a session.
//!
//! A dispatch opens a step, and `effect_result.rs` closes it. An attempt has at most one open step.
//!
//! A session is one start of the workload on a lease. Its reports are numbered, so they may arrive
//! late or twice. They matter only until the session is closed.

use crate::{
    effect::{CommandKind, FailureClass},
    fold::{
        exit,
        failure::{classify, crash_loop},
        hooks,
        node_update::NodeUpdate,
        probe,
        verdict::Verdict,
    },
    hold::HoldCode,
    id::SessionId,
    record::{EventKind, FailureFacts, NodeStage, Pending, Remains, SessionStage, job::Release},
    redact::Redacted,
};

/// Records a dispatched step. Its outcome is awaited from now on.
pub fn fold_dispatched(node: &mut NodeUpdate<'_>, pending: &Pending) -> Verdict {
    if node.record.is_open() {
        return Verdict::Illegal;
    }

    // The step of a new attempt is its create. From now on it may own a lease, so it counts towards
    // the size of its group.
    if matches!(node.record.stage, NodeStage::New) {
        node.record.begun = node.record.begun.or(Some(pending.fence));
        crash_loop::begin_retry(node.record);
        node.enter(NodeStage::LeaseRequested);
    }

    // The destroy may take effect at any later time, so no other attempt may get this machine.
    if pending.command == CommandKind::DestroyLease
        && let Some(job) = &mut node.record.job
    {
        job.release = Release::Due;
    }

    node.record.pending = Some(pending.clone());
    Verdict::Applied
}

/// Ends the attempt's hold at an operator's word, and gives the slot all its attempts again.
pub fn release(node: &mut NodeUpdate<'_>) -> Verdict {
    let Some(hold) = node.record.hold.take() else { return Verdict::Unchanged };

    node.record.forget_failures();
    node.record.retry = None;
    node.record.revived.clear();

    // For these four holds, the release also says how the slot goes on.
    if hold.code == HoldCode::CrashLoop {
        probe::allow_restart(node);
    }
    if hold.code == HoldCode::ExitUnknown {
        exit::run_again(node);
    }
    if hold.code == HoldCode::HookUnknown {
        hooks::count_as_completed(node);
    }
    if let (HoldCode::Implausible, Some(open)) = (hold.code, &mut node.record.ambiguity) {
        // The outcome is still unknown, so the inspections start over.
        open.looks = 0;
        open.look_at = node.now;
    }

    node.emit(EventKind::Released(hold.code));
    Verdict::Applied
}

/// Folds report number `seq` of `session`, which says that the session is in `stage`.
pub fn fold_session(
    node: &mut NodeUpdate<'_>,
    session: SessionId,
    seq: u64,
    stage: SessionStage,
) -> Verdict {
    let (NodeStage::BootstrapRunning { session: known, .. }
    | NodeStage::SwactorJoined { session: known, .. }) = &mut node.record.stage
    else {
        return Verdict::Unchanged;
    };
    if known.id != session || seq <= known.seq {
        return Verdict::Stale;
    }

    known.seq = seq;
    known.stage = stage;

    // The session of a workload that is being stopped is expected to end.
    if node.record.deletion.is_some() || node.record.is_under_way(CommandKind::CancelBootstrap) {
        return Verdict::Applied;
    }

    if fails_attempt(&node.record.stage, stage)
        && let Some(remains) = session_remains(&node.record.stage)
    {
        node.preempt("the session ended before the step finished");
        let message = Redacted::new("its bootstrap session ended before it joined");
        let failure = FailureFacts { at: node.now, class: FailureClass::Workload, message };
        classify::fail_own(node, failure, remains);
    }

    Verdict::Applied
}

/// True if the session stage `end` fails the attempt. Closing before the join is a failure.
const fn fails_attempt(stage: &NodeStage, end: SessionStage) -> bool {
    match end {
        SessionStage::Closed => matches!(stage, NodeStage::BootstrapRunning { .. }),
        SessionStage::BootCheckFailed
        | SessionStage::StartFailed
        | SessionStage::SwactorJoinFailed
        | SessionStage::Cancelled => true,
        SessionStage::Created
        | SessionStage::StdoutStreaming
        | SessionStage::BootChecking
        | SessionStage::SwactorStarting
        | SessionStage::WaitingForSwactorJoin
        | SessionStage::Converged
        // Unreadable output says nothing about the workload.
        | SessionStage::StreamError => false,
    }
}

/// The lease and the open session that a failure in `stage` leaves to be cleaned up.
fn session_remains(stage: &NodeStage) -> Option<Remains> {
    let (NodeStage::BootstrapRunning { lease, session, .. }
    | NodeStage::SwactorJoined { lease, session, .. }) = stage
    else {
        return None;
    };
    Some(Remains::Session { lease: lease.clone(), session: session.clone() })
}
