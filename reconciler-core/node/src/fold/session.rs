//! Folds a dispatch, the release of a hold, or the end of a session.

use crate::{
    effect::CommandKind,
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
pub fn fold_dispatched(f: &mut NodeUpdate<'_>, pending: &Pending) -> Verdict {
    if f.record.pending.is_some() || f.record.ambiguity.is_some() {
        return Verdict::Illegal;
    }
    if matches!(f.record.stage, NodeStage::New) {
        f.record.begun = f.record.begun.or(Some(pending.fence));
        crash_loop::begin_retry(f.record);
        f.enter(NodeStage::LeaseRequested);
    }
    if pending.command == CommandKind::DestroyLease
        && let Some(job) = &mut f.record.job
    {
        // The destroy may take effect at any later time, so no other attempt may get this machine.
        job.release = Release::Due;
    }
    f.record.pending = Some(pending.clone());
    Verdict::Applied
}

pub fn release(f: &mut NodeUpdate<'_>) -> Verdict {
    let Some(hold) = f.record.hold.take() else { return Verdict::Unchanged };
    f.record.forget_failures();
    f.record.retry = None;
    f.record.revived.clear();
    if hold.code == HoldCode::CrashLoop {
        probe::allow_restart(f);
    }
    if hold.code == HoldCode::ExitUnknown {
        exit::run_again(f);
    }
    if let Some(open) = f.record.ambiguity.as_mut().filter(|_| hold.code == HoldCode::Implausible) {
        (open.looks, open.look_at) = (0, f.now);
    }
    if hold.code == HoldCode::HookUnknown {
        hooks::count_as_completed(f);
    }
    f.emit(EventKind::Released(hold.code));
    Verdict::Applied
}

pub fn fold_session(
    f: &mut NodeUpdate<'_>,
    session: SessionId,
    seq: u64,
    stage: SessionStage,
) -> Verdict {
    let (NodeStage::BootstrapRunning { session: known, .. }
    | NodeStage::SwactorJoined { session: known, .. }) = &mut f.record.stage
    else {
        return Verdict::Unchanged;
    };
    if known.id != session || seq <= known.seq {
        return Verdict::Stale;
    }
    known.seq = seq;
    known.stage = stage;
    let cancelled = f.record.is_under_way(CommandKind::CancelBootstrap);
    let stopping = f.record.deletion.is_some() || cancelled;
    let failed = !stopping && fails_attempt(&f.record.stage, stage);
    if let (true, Some(remains)) = (failed, session_remains(&f.record.stage)) {
        f.preempt("the session ended before the step finished");
        let message = Redacted::new("its bootstrap session ended before it joined");
        let class = crate::effect::FailureClass::Workload;
        classify::fail(f, FailureFacts { at: f.now, class, message }, remains);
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

fn session_remains(stage: &NodeStage) -> Option<Remains> {
    let (NodeStage::BootstrapRunning { lease, session, .. }
    | NodeStage::SwactorJoined { lease, session, .. }) = stage
    else {
        return None;
    };
    Some(Remains::Session { lease: lease.clone(), session: session.clone() })
}
