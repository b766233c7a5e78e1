//! Folding workload and session reports, and inspections of running nodes.

use reconciler_core::{
    effect::{CommandKind, EffectOutcome, ExitStatus, Inspection, WorkloadState},
    fold::{Fact, StepEnd, Transition, Verdict},
    id::SessionId,
    observed::{
        ClusterState, DeleteReason, NodeStage, ProviderMetadata, Remains, SessionStage, StageName,
    },
    redact::Redacted,
};

use crate::support::builders::{
    at, dispatch, in_stage, inspected, lease, of, present, report, reported, shape, slot, stage,
    state,
};

const SLOT: &str = "web-0";

fn at_stage(name: StageName) -> ClusterState {
    state([in_stage(&shape(&[("web", 1)]), SLOT, stage(name))])
}

fn session(state: &mut ClusterState, id: u64, seq: u64, session_stage: SessionStage) -> Verdict {
    let attempt = of(state, SLOT).attempt;
    let session = SessionId::new(id);
    state.fold(
        Fact::Session { slot: slot(SLOT), attempt, session, seq, stage: session_stage },
        at(5),
    )
}

fn exited() -> WorkloadState {
    WorkloadState::Exited { status: ExitStatus::Signal(9), tail: Redacted::default() }
}

fn decided(state: &mut ClusterState, transition: Transition, now: u64) -> Verdict {
    state.fold(Fact::Decided { slot: slot(SLOT), transition }, at(now))
}

fn sequence(state: &ClusterState) -> Option<u64> {
    match &of(state, SLOT).stage {
        NodeStage::BootstrapRunning { session, .. } => Some(session.seq),
        NodeStage::New
        | NodeStage::LeaseRequested
        | NodeStage::LeaseCreated { .. }
        | NodeStage::EndpointKnown { .. }
        | NodeStage::SwactorJoined { .. }
        | NodeStage::HandedOff { .. }
        | NodeStage::Dormant { .. }
        | NodeStage::Failed { .. }
        | NodeStage::Destroyed { .. } => None,
    }
}

#[test]
fn session_sequence_never_decreases() {
    let mut state = at_stage(StageName::BootstrapRunning);
    assert_eq!(session(&mut state, 1, 2, SessionStage::StdoutStreaming), Verdict::Applied);
    for seq in [2, 1] {
        assert_eq!(session(&mut state, 1, seq, SessionStage::Created), Verdict::Stale);
    }
    assert_eq!(sequence(&state), Some(2));
}

#[test]
fn report_of_another_session_is_stale() {
    let mut state = at_stage(StageName::BootstrapRunning);
    assert_eq!(session(&mut state, 2, 9, SessionStage::Converged), Verdict::Stale);
    assert_eq!(sequence(&state), Some(0));
}

#[test]
fn session_that_closes_before_the_join_is_a_failure() {
    let mut early = at_stage(StageName::BootstrapRunning);
    assert_eq!(session(&mut early, 1, 1, SessionStage::Closed), Verdict::Applied);
    let record = of(&early, SLOT);
    assert!(matches!(&record.stage, NodeStage::Failed { remains: Remains::Session { .. }, .. }));

    let mut joined = at_stage(StageName::SwactorJoined);
    let kind = CommandKind::BootstrapConvergenceObserved;
    let _sent = dispatch(&mut joined, SLOT, kind, 1, at(1));
    let _reported = session(&mut joined, 1, 1, SessionStage::Closed);
    let _closed = reported(&mut joined, SLOT, 1, Ok(EffectOutcome::Closed), at(2));
    assert_eq!(of(&joined, SLOT).stage.name(), StageName::HandedOff);
}

#[test]
fn node_is_ready_only_after_its_session_closes() {
    let mut state = at_stage(StageName::BootstrapRunning);
    assert_eq!(decided(&mut state, Transition::Settle, 250), Verdict::Applied);
    assert!(!of(&state, SLOT).is_ready(), "joined, and the session is still open");
    let kind = CommandKind::BootstrapConvergenceObserved;
    let _sent = dispatch(&mut state, SLOT, kind, 1, at(251));
    assert!(!of(&state, SLOT).is_ready());
    let _closed = reported(&mut state, SLOT, 1, Ok(EffectOutcome::Closed), at(252));
    assert!(of(&state, SLOT).is_ready());
}

#[test]
fn exit_fails_the_attempt_and_leaves_the_lease_for_cleanup() {
    for name in StageName::ALL {
        let mut state = at_stage(name);
        let attempt = of(&state, SLOT).attempt;
        let (status, tail) = (ExitStatus::Unknown, Redacted::default());
        let fact = Fact::Exited {
            slot: slot(SLOT),
            attempt,
            workload: ProviderMetadata::default(),
            status,
            tail,
        };
        let runs = matches!(
            name,
            StageName::BootstrapRunning
                | StageName::SwactorJoined
                | StageName::HandedOff
                | StageName::Dormant
        );
        let verdict = state.fold(fact, at(9));
        assert_eq!(verdict == Verdict::Applied, runs, "{name:?}");
        if runs {
            let remains = Remains::Lease { lease: lease("l-1") };
            let record = of(&state, SLOT);
            let kept =
                matches!(&record.stage, NodeStage::Failed { remains: r, .. } if *r == remains);
            assert!(kept, "{:?}", record.stage);
        }
    }
}

/// Otherwise the step that closes the session would stay open forever.
#[test]
fn exit_ends_the_pending_step() {
    let mut state = at_stage(StageName::SwactorJoined);
    let kind = CommandKind::BootstrapConvergenceObserved;
    let _sent = dispatch(&mut state, SLOT, kind, 1, at(1));
    let attempt = of(&state, SLOT).attempt;
    let (status, tail) = (ExitStatus::Code(0), Redacted::default());
    let _failed = state.fold(
        Fact::Exited {
            slot: slot(SLOT),
            attempt,
            workload: ProviderMetadata::default(),
            status,
            tail,
        },
        at(2),
    );
    let ends: Vec<_> = state.take_settled().iter().map(|settled| settled.end).collect();
    assert_eq!(ends, [StepEnd::NoEffect]);
    assert!(of(&state, SLOT).pending.is_none());
}

#[test]
fn exit_during_deletion_changes_nothing() {
    let mut state = at_stage(StageName::HandedOff);
    let begin = Transition::BeginDelete(DeleteReason::Undesired);
    assert_eq!(decided(&mut state, begin, 1), Verdict::Applied);
    let _gone = inspected(&mut state, SLOT, present("l-1", exited()), at(2));
    assert_eq!(of(&state, SLOT).stage.name(), StageName::HandedOff);
}

#[test]
fn workload_that_exits_before_its_start_is_reported_is_noticed() {
    let mut state = at_stage(StageName::EndpointKnown);
    let _sent = dispatch(&mut state, SLOT, CommandKind::StartBootstrap, 1, at(1));
    let outcome = EffectOutcome::Started { workload: ProviderMetadata::default() };
    let mut report = report(&state, SLOT, 1, Ok(outcome));
    report.look = Some(present("l-1", exited()));
    assert_eq!(state.fold(Fact::Reported(report), at(2)), Verdict::Applied);
    assert_eq!(of(&state, SLOT).stage.name(), StageName::Failed);
}

#[test]
fn inspection_proves_absence_but_a_failed_inspection_does_not() {
    let blind = Inspection::Unknown { why: Redacted::new("no answer") };
    let mut state = at_stage(StageName::Dormant);
    let before = of(&state, SLOT);
    assert_eq!(inspected(&mut state, SLOT, blind, at(9)), Verdict::Unchanged);
    assert_eq!(of(&state, SLOT), before);
    assert_eq!(inspected(&mut state, SLOT, Inspection::Absent, at(9)), Verdict::Applied);
    let record = of(&state, SLOT);
    assert!(matches!(&record.stage, NodeStage::Failed { remains: Remains::Nothing, .. }));
}

#[test]
fn new_lease_may_be_invisible_to_an_inspection() {
    let mut state = at_stage(StageName::LeaseCreated);
    assert_eq!(inspected(&mut state, SLOT, Inspection::Absent, at(4_999)), Verdict::Unchanged);
    assert_eq!(inspected(&mut state, SLOT, Inspection::Absent, at(5_000)), Verdict::Applied);
}

#[test]
fn illegal_transition_changes_nothing() {
    for name in StageName::ALL {
        for transition in [Transition::Settle, Transition::Rest, Transition::Expire] {
            let mut state = at_stage(name);
            let before = of(&state, SLOT);
            let legal = matches!(
                (&transition, name),
                (Transition::Settle, StageName::BootstrapRunning)
                    | (Transition::Rest, StageName::HandedOff)
            );
            let verdict = decided(&mut state, transition, 9);
            assert_eq!(verdict == Verdict::Applied, legal, "{name:?}");
            assert!(legal || of(&state, SLOT) == before);
        }
    }
}

#[test]
fn ended_session_fails_only_a_node_that_should_run() {
    let ends = [SessionStage::Closed, SessionStage::Cancelled, SessionStage::StartFailed];
    for (going, stopping) in [(false, false), (true, false), (false, true), (true, true)] {
        for session_stage in ends {
            let mut state = at_stage(StageName::BootstrapRunning);
            if going {
                let begin = Transition::BeginDelete(DeleteReason::Undesired);
                assert_eq!(decided(&mut state, begin, 1), Verdict::Applied);
            }
            if stopping {
                let _sent = dispatch(&mut state, SLOT, CommandKind::CancelBootstrap, 1, at(1));
            }
            assert_eq!(session(&mut state, 1, 1, session_stage), Verdict::Applied);
            let failed = of(&state, SLOT).stage.name() == StageName::Failed;
            assert_eq!(
                failed,
                !going && !stopping,
                "{session_stage:?}, going {going}, stopping {stopping}"
            );
        }
    }
}

#[test]
fn presence_clears_missing_but_only_a_running_workload_clears_suspicion() {
    let running = || WorkloadState::Running { workload: ProviderMetadata::default() };
    for (missing, suspect) in [(false, false), (true, false), (false, true), (true, true)] {
        for (workload, shown) in [(running(), true), (WorkloadState::Unknown, false)] {
            let mut record = in_stage(&shape(&[("web", 1)]), SLOT, stage(StageName::Dormant));
            record.missing_since = missing.then_some(at(0));
            record.suspect_since = suspect.then_some(at(0));
            let mut state = state([record]);
            let verdict = inspected(&mut state, SLOT, present("l-1", workload), at(2));
            let news = missing || (suspect && shown);
            assert_eq!(verdict == Verdict::Applied, news, "{missing} {suspect} {shown}");
            let record = of(&state, SLOT);
            let kept = (suspect && !shown).then_some(at(0));
            assert_eq!((record.missing_since, record.suspect_since), (None, kept));
        }
    }
}
