//! Jobs: exit status 0 completes a job, any other status fails it, and an unknown status holds it.

use reconciler_core::{
    desired::{
        ClusterShape, DesiredRunState, GateCondition, GroupKind, NodeSettings, Policy,
        RunNodeGroupSpec,
    },
    effect::{
        ActionKind, CommandKind, EffectOutcome, ExitStatus, FailureClass, Inspection, Listing,
        WorkloadState,
    },
    fold::{Fact, Verdict},
    hold::HoldCode,
    observed::{ClusterState, DeleteReason, NodeStage, ProviderMetadata, StageName},
    plan::{PlanInput, Scope, project},
    reconcile::{Rule, outlook, reconcile, standing},
    redact::Redacted,
    time::Timestamp,
};

use crate::support::{
    builders::{
        FENCE, Gated, T0, at, command_of, definite, dispatch, gated, group, in_stage, inspected,
        node_spec, of, powered, present, provider, reported, slot, stage, state,
    },
    world::World,
};

const SLOT: &str = "task-0";
const RUNS: [StageName; 4] = [
    StageName::BootstrapRunning,
    StageName::SwactorJoined,
    StageName::HandedOff,
    StageName::Dormant,
];

fn job() -> ClusterShape {
    gated(1, "v1", &[("task", 1, GroupKind::Job, &[])]).expect("a shape")
}

fn at_stage(name: StageName) -> ClusterState {
    state([in_stage(&job(), SLOT, stage(name))])
}

fn exit(state: &mut ClusterState, status: ExitStatus, now: Timestamp) -> Verdict {
    let attempt = of(state, SLOT).attempt;
    let (workload, tail) = (ProviderMetadata::default(), Redacted::default());
    state.fold(Fact::Exited { slot: slot(SLOT), attempt, workload, status, tail }, now)
}

fn stage_of(state: &ClusterState) -> StageName {
    of(state, SLOT).stage.name()
}

#[test]
fn a_service_that_may_complete_is_restarted_only_after_a_failure_or_on_request() {
    let mut settings = NodeSettings::default();
    settings.completes = true;
    let spec = node_spec("v1").with_settings(&settings);
    let task = RunNodeGroupSpec::new(group("task"), 1, spec, Policy::default());
    let shape =
        ClusterShape::new(job().run, job().uuid, job().generation, [task]).expect("a shape");
    let ended = |status| {
        let mut state = state([in_stage(&shape, SLOT, stage(StageName::HandedOff))]);
        assert_eq!(exit(&mut state, status, at(5)), Verdict::Applied);
        state
    };
    for status in [ExitStatus::Code(1), ExitStatus::Unknown] {
        let record = of(&ended(status), SLOT);
        assert!(record.backoff.failures == 1 && record.hold.is_none(), "{record:?}");
    }
    let completed = ended(ExitStatus::Code(0));
    assert!(of(&completed, SLOT).is_completed());
    assert!(reconcile(&completed, &shape, at(1_000_000)).is_empty());
    let again = reconcile(&completed, &powered(&shape, "task", DesiredRunState::restarted), at(6));
    assert_eq!(crate::rollout::budget::rule(&again, SLOT), Rule::BeginDelete(DeleteReason::Rerun));
}

#[test]
fn successful_exit_completes_a_job_and_keeps_its_lease() {
    for name in RUNS {
        let mut state = at_stage(name);
        assert_eq!(exit(&mut state, ExitStatus::Code(0), at(5)), Verdict::Applied);
        let record = of(&state, SLOT);
        assert!(record.is_completed() && record.stage.lease().is_some(), "{name:?}");
        assert_eq!(record.backoff.failures, 0);
        let plan = reconcile(&state, &job(), at(1_000_000));
        assert!(plan.is_empty() && plan.reasons.is_empty(), "{plan:?}");
        assert!(standing(&state, &job()).converged);
    }
}

#[test]
fn run_with_a_running_job_is_not_converged() {
    for name in RUNS {
        let state = at_stage(name);
        assert!(!standing(&state, &job()).converged, "{name:?}");
        let plan = reconcile(&state, &job(), at(1));
        assert!(!outlook(&state, &job(), &plan, at(1)).is_stuck(), "its exit is awaited: {name:?}");
    }
}

#[test]
fn failed_job_is_retried_and_finally_held() {
    for status in [ExitStatus::Code(3), ExitStatus::Signal(9)] {
        let mut state = at_stage(StageName::HandedOff);
        assert_eq!(exit(&mut state, status, at(5)), Verdict::Applied);
        let record = of(&state, SLOT);
        assert_eq!((record.stage.name(), record.backoff.failures), (StageName::Failed, 1));
    }
    let mut last = in_stage(&job(), SLOT, stage(StageName::BootstrapRunning));
    last.backoff.failures = Policy::default().restart.attempts - 1;
    let mut state = state([last]);
    let _failed = exit(&mut state, ExitStatus::Code(3), at(5));
    assert_eq!(of(&state, SLOT).hold.as_ref().map(|h| h.code), Some(HoldCode::CrashLoop));
}

/// It may have done its work, so it is not rerun automatically.
#[test]
fn job_with_an_unknown_exit_status_is_held() {
    let gone = WorkloadState::Exited { status: ExitStatus::Unknown, tail: Redacted::default() };
    let looks = [
        ("exit", None),
        ("look", Some(present("l-1", gone))),
        ("none", Some(present("l-1", WorkloadState::Absent))),
    ];
    for (case, look) in looks {
        let mut state = at_stage(StageName::Dormant);
        let verdict = match look {
            None => exit(&mut state, ExitStatus::Unknown, at(5)),
            Some(look) => inspected(&mut state, SLOT, look, at(5)),
        };
        assert_eq!(verdict, Verdict::Applied);
        let record = of(&state, SLOT);
        let code = record.hold.as_ref().map(|hold| hold.code);
        assert_eq!(
            (code, record.stage.name()),
            (Some(HoldCode::ExitUnknown), StageName::EndpointKnown),
            "{case}"
        );
        let plan = reconcile(&state, &job(), at(1_000_000));
        assert!(plan.is_empty(), "{case}: nothing moves: {plan:?}");
    }
}

#[test]
fn service_with_an_unknown_exit_status_fails() {
    let shape = gated(1, "v1", &[("task", 1, GroupKind::Service, &[])]).expect("a shape");
    let mut state = state([in_stage(&shape, SLOT, stage(StageName::Dormant))]);
    let _failed = exit(&mut state, ExitStatus::Unknown, at(5));
    assert_eq!(stage_of(&state), StageName::Failed);
    let mut state =
        crate::support::builders::state([in_stage(&shape, SLOT, stage(StageName::Dormant))]);
    let _failed = exit(&mut state, ExitStatus::Code(0), at(5));
    assert_eq!(stage_of(&state), StageName::Failed, "a service should never exit");
}

#[test]
fn held_job_reruns_after_a_release_or_restart() {
    let mut held = at_stage(StageName::HandedOff);
    let _held = exit(&mut held, ExitStatus::Unknown, at(5));
    let mut released = held.clone();
    assert_eq!(released.fold(Fact::ReleasedSlot(slot(SLOT)), at(6)), Verdict::Applied);
    let plan = reconcile(&released, &job(), at(7));
    let goes = |reason| reconciler_core::fold::Transition::BeginDelete(reason);
    assert_eq!(plan.transitions, [(slot(SLOT), goes(DeleteReason::Failed))]);
    let again = powered(&job(), "task", DesiredRunState::restarted);
    let plan = reconcile(&held, &again, at(7));
    assert_eq!(plan.transitions, [(slot(SLOT), goes(DeleteReason::Rerun))]);
}

#[test]
fn completed_job_ignores_listings_and_late_reports() {
    let mut state = at_stage(StageName::Dormant);
    let _done = exit(&mut state, ExitStatus::Code(0), at(5));
    let done = of(&state, SLOT);
    for round in 0..3_u64 {
        let now = at(100_000 + round * 100_000);
        let (provider, listing, asked_at) = (provider(), Listing::Complete(Vec::new()), now);
        let grace = crate::support::world::GRACE;
        let _seen =
            state.fold(Fact::Listed { provider, listing, asked_at, grace, fence: FENCE }, now);
        let _inspected = inspected(&mut state, SLOT, Inspection::Absent, now);
    }
    let ended = WorkloadState::Exited { status: ExitStatus::Unknown, tail: Redacted::default() };
    let _inspected = inspected(&mut state, SLOT, present("l-1", ended), at(900_000));
    assert_eq!(exit(&mut state, ExitStatus::Code(1), at(900_001)), Verdict::Unchanged);
    assert_eq!(of(&state, SLOT), done);
    assert!(
        state.group(&crate::support::builders::group("task")).is_some_and(|g| g.hold().is_none())
    );
}

#[test]
fn job_that_exits_during_handoff_waits_for_its_exit_status() {
    let mut state = at_stage(StageName::SwactorJoined);
    let kind = CommandKind::BootstrapConvergenceObserved;
    let _sent = dispatch(&mut state, SLOT, kind, 1, at(0));
    let _early = reported(&mut state, SLOT, 1, Err(definite(FailureClass::Workload)), at(1));
    assert_eq!(stage_of(&state), StageName::SwactorJoined);
    let mut updated = state.clone();
    assert_eq!(exit(&mut updated, ExitStatus::Code(0), at(2)), Verdict::Applied);
    assert!(of(&updated, SLOT).is_completed());
    for step in 2..4 {
        let _sent = dispatch(&mut state, SLOT, kind, step, at(step * 100_000));
        let failed = Err(definite(FailureClass::Workload));
        let _again = reported(&mut state, SLOT, step, failed, at(step * 100_000 + 1));
    }
    let code = of(&state, SLOT).hold.as_ref().map(|hold| hold.code);
    assert_eq!(code, Some(HoldCode::ExitUnknown), "an exit status that never arrives is unknown");
}

/// An exit that may belong to an earlier session does not count.
#[test]
fn job_that_exits_during_an_ambiguous_start_is_resolved_by_inspection() {
    let ended = WorkloadState::Exited { status: ExitStatus::Code(0), tail: Redacted::default() };
    for (session, done) in [(1, true), (2, false)] {
        let mut record = in_stage(&job(), SLOT, stage(StageName::EndpointKnown));
        record.next_session = reconciler_core::id::SessionId::new(session);
        let mut state = state([record]);
        let _sent = dispatch(&mut state, SLOT, CommandKind::StartBootstrap, 1, at(0));
        let _taken_over = state.fold(Fact::Resumed, at(1));
        let _seen = inspected(&mut state, SLOT, present("l-1", ended.clone()), at(2));
        assert_eq!(of(&state, SLOT).is_completed(), done, "session {session}");
        assert_eq!(of(&state, SLOT).hold.is_some(), !done);
    }
}

#[test]
fn job_that_exits_right_after_its_start_completes() {
    let mut state = at_stage(StageName::EndpointKnown);
    let _sent = dispatch(&mut state, SLOT, CommandKind::StartBootstrap, 1, at(0));
    let started = EffectOutcome::Started { workload: ProviderMetadata::default() };
    let mut report = crate::support::builders::report(&state, SLOT, 1, Ok(started));
    let ended = WorkloadState::Exited { status: ExitStatus::Code(0), tail: Redacted::default() };
    report.look = Some(present("l-1", ended));
    let _logged = state.fold(Fact::Reported(report), at(1));
    assert!(of(&state, SLOT).is_completed());
}

/// A stopped job stays complete.
#[test]
fn completed_job_restarts_when_it_becomes_a_service() {
    let mut state = at_stage(StageName::Dormant);
    let _done = exit(&mut state, ExitStatus::Code(0), at(5));
    let service = gated(2, "v1", &[("task", 1, GroupKind::Service, &[])]).expect("a shape");
    let plan = reconcile(&state, &service, at(6));
    assert_eq!(plan.reasons[0].1.rung, Rule::BeginDelete(DeleteReason::Rerun));
    let off = powered(&job(), "task", |power| power.switched(true));
    assert!(reconcile(&state, &off, at(6)).is_empty());
    assert!(standing(&state, &off).converged);
}

#[test]
fn completed_gate_opens_when_the_job_succeeds() {
    let groups: [Gated<'_>; 2] = [
        ("task", 2, GroupKind::Job, &[]),
        ("web", 1, GroupKind::Service, &[("task", GateCondition::Completed)]),
    ];
    let mut world = World::new(gated(1, "v1", &groups).expect("a shape"), T0);
    assert!(world.settle().is_some());
    let create = |name: &str, log: &[(_, _, ActionKind)]| {
        let of = |(s, _, kind): &(reconciler_core::id::LogicalNodeId, _, ActionKind)| {
            s.group.as_str() == name && *kind == CommandKind::CreateLease
        };
        log.iter().position(of).expect("a lease")
    };
    let close = CommandKind::BootstrapConvergenceObserved;
    let last = world.log.iter().rposition(|(s, _, k)| s.group.as_str() == "task" && *k == close);
    assert!(last.is_none_or(|last| last < create("web", &world.log)));
    assert!(world.state.record(&slot("task-1")).is_some_and(|record| record.is_completed()));
    world.log.clear();
    let again = powered(&world.shape, "task", DesiredRunState::restarted);
    world.reshape(again);
    assert!(world.settle().is_some());
    assert!(world.log.iter().all(|(s, ..)| s.group.as_str() == "task"), "{:?}", world.log);
    let record = world.state.record(&slot("task-0")).expect("a record");
    assert_eq!((record.attempt.ordinal.get(), record.is_completed()), (2, true));
    assert!(matches!(record.stage, NodeStage::Dormant { .. }));
}

/// Two jobs and a service, connected by gates.
fn chain() -> ClusterShape {
    let groups: [Gated<'_>; 3] = [
        ("check", 2, GroupKind::Job, &[("setup", GateCondition::Completed)]),
        ("setup", 1, GroupKind::Job, &[]),
        ("web", 2, GroupKind::Service, &[("check", GateCondition::Completed)]),
    ];
    gated(1, "v1", &groups).expect("a shape")
}

/// If the job is stopped instead, its dependents do not start.
#[test]
fn plan_continues_past_the_end_of_a_job() {
    let planned = |state: &ClusterState, target: &ClusterShape| {
        let input = PlanInput {
            base: target,
            target,
            capabilities: &std::collections::BTreeMap::new(),
            fence: FENCE,
            serial: reconciler_core::id::PlanSerial::new(0),
            parallelism: 4,
        };
        project(state, &input, Scope::All, at(10)).expect("a plan that settles")
    };
    let starts = |plan: &reconciler_core::plan::LifecyclePlan| {
        let start = plan.steps.iter().filter(|s| s.action == CommandKind::StartBootstrap);
        start.map(|step| step.slot.to_string()).collect::<Vec<_>>()
    };
    let shape = chain();
    let whole = planned(&state([]), &shape);
    assert_eq!(starts(&whole), ["setup-0", "check-0", "check-1", "web-0", "web-1"]);
    assert!(whole.blocked.is_empty());
    for name in RUNS {
        let running = state([in_stage(&shape, "setup-0", stage(name))]);
        assert_eq!(starts(&planned(&running, &shape)), ["check-0", "check-1", "web-0", "web-1"]);
        let off = powered(&shape, "setup", |power| power.switched(true));
        let stopped = planned(&running, &off);
        let actions: Vec<_> =
            stopped.steps.iter().map(|s| (s.slot.to_string(), command_of(s.action))).collect();
        assert_eq!(actions, [("setup-0".to_owned(), CommandKind::CancelBootstrap)], "{name:?}");
        assert_eq!(stopped.blocked.len(), 4, "{name:?}");
    }
}

#[test]
fn only_a_service_that_quits_early_with_closed_input_is_told_about_stdin() {
    for (open_stdin, name, code, is_told) in [
        (false, StageName::BootstrapRunning, 0, true),
        (false, StageName::BootstrapRunning, 1, false),
        (false, StageName::Dormant, 0, false),
        (true, StageName::BootstrapRunning, 0, false),
    ] {
        let mut settings = NodeSettings::default();
        settings.open_stdin = open_stdin;
        let spec = node_spec("v1").with_settings(&settings);
        let task = RunNodeGroupSpec::new(group("task"), 1, spec, Policy::default());
        let shape =
            ClusterShape::new(job().run, job().uuid, job().generation, [task]).expect("a shape");
        let mut state = state([in_stage(&shape, SLOT, stage(name))]);
        assert_eq!(exit(&mut state, ExitStatus::Code(code), at(5)), Verdict::Applied);
        let record = format!("{:?}", of(&state, SLOT));
        assert_eq!(record.contains("set boot.stdin"), is_told, "{record}");
    }
}
