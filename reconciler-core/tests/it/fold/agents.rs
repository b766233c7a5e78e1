//! Agent admission and reports. A silent agent never changes a decision.

use reconciler_core::{
    desired::{ClusterShape, HookPoint, JoinMode, NodeSpec, Policy, RunNodeGroupSpec},
    effect::{ActionKind, CommandKind, ExitStatus},
    fold::{Fact, Transition, Verdict},
    id::{AgentSeal, SessionId},
    observed::{
        Admission, AgentNews, ClusterState, DeleteReason, Deletion, HookMark, NodeRecord,
        NodeStage, ProviderMetadata, SessionStage, StageName,
    },
    plan::Scope,
    reconcile::{RolloutChange, Rule, explain, reconcile},
    redact::Redacted,
    time::Millis,
};

use crate::{
    plan::steps::plan_of,
    probes::results::web,
    support::builders::{
        T0, ambiguity, at, group, in_stage, node_spec, of, pending, slot, stage, state, with,
    },
};

const SEAL: AgentSeal = AgentSeal::from_bytes([1; 32]);
const OTHER: AgentSeal = AgentSeal::from_bytes([2; 32]);

fn shape() -> ClusterShape {
    let spec = NodeSpec { join: JoinMode::Agent, ..node_spec("v1") };
    let group = RunNodeGroupSpec::new(group("web"), 1, spec, Policy::default());
    web(1, &Policy::default()).with_group(group).expect("a shape")
}

fn record(state: &ClusterState) -> NodeRecord {
    of(state, "web-0").as_ref().clone()
}

fn agent_event(state: &mut ClusterState, news: AgentNews) -> Verdict {
    let record = record(state);
    let session = record.stage.session().expect("a session");
    let (slot, attempt) = (record.slot, record.attempt);
    state.fold(Fact::Agent { slot, attempt, session, news }, T0)
}

fn report(state: &mut ClusterState, seq: u64, how: SessionStage) -> Verdict {
    let record = record(state);
    let session = record.stage.session().expect("a session");
    let (slot, attempt) = (record.slot, record.attempt);
    state.fold(Fact::Session { slot, attempt, session, seq, stage: how }, T0)
}

#[test]
fn node_joins_after_its_agent_reports_and_the_settle_time_passes() {
    let shape = shape();
    let mut state = state([in_stage(&shape, "web-0", stage(StageName::BootstrapRunning))]);
    let waits = |state: &ClusterState| {
        let plan = reconcile(state, &shape, at(60_000));
        plan.reasons.iter().any(|(_, reason)| reason.rung == Rule::AwaitAgent)
    };
    assert!(waits(&state));
    assert_eq!(report(&mut state, 1 << 33, SessionStage::Converged), Verdict::Applied);
    assert!(waits(&state), "a report from an agent that was not admitted is ignored");
    assert_eq!(agent_event(&mut state, AgentNews::Joined(SEAL)), Verdict::Applied);
    let plan = reconcile(&state, &shape, at(60_000));
    let moves: Vec<_> = plan.transitions.into_iter().map(|(_, transition)| transition).collect();
    assert_eq!(moves, [Transition::Settle]);
}

#[test]
fn join_time_is_not_shown_while_the_agent_is_awaited() {
    let shape = shape();
    let mut state = state([in_stage(&shape, "web-0", stage(StageName::BootstrapRunning))]);
    let names = |state: &ClusterState| {
        let plan = reconcile(state, &shape, T0);
        let reason = plan.reasons.iter().find(|(of, _)| *of == slot("web-0")).map(|(_, why)| why);
        let reported = explain(&slot("web-0"), reason, state, &shape, T0);
        reported.facts.into_iter().map(|(name, _)| name).collect::<Vec<_>>()
    };
    assert!(!names(&state).contains(&"joined at") && names(&state).contains(&"given up at"));
    assert_eq!(agent_event(&mut state, AgentNews::Joined(SEAL)), Verdict::Applied);
    assert!(!names(&state).contains(&"joined at"));
    assert_eq!(report(&mut state, 1 << 33, SessionStage::Converged), Verdict::Applied);
    assert!(names(&state).contains(&"joined at"));
}

#[test]
fn token_admits_one_agent_per_session() {
    let shape = shape();
    let mut state = state([in_stage(&shape, "web-0", stage(StageName::BootstrapRunning))]);
    let session = record(&state).stage.session().expect("a session");
    assert_eq!(record(&state).admits(SEAL, None, None), Admission::Welcome(session));
    assert_eq!(agent_event(&mut state, AgentNews::Joined(SEAL)), Verdict::Applied);
    for resumed in [None, Some(session)] {
        assert_eq!(record(&state).admits(SEAL, resumed, None), Admission::Welcome(session));
        assert!(matches!(record(&state).admits(OTHER, resumed, None), Admission::Refused(_)));
    }
    assert_eq!(agent_event(&mut state, AgentNews::Joined(OTHER)), Verdict::Illegal);
    let later = SessionId::new(session.get() + 1);
    // The agent of an adopted workload got its session number from a journal that was lost.
    assert_eq!(record(&state).admits(SEAL, Some(later), None), Admission::Welcome(session));
    for (seal, resumed) in [(OTHER, later), (SEAL, SessionId::new(session.get() - 1))] {
        assert!(matches!(record(&state).admits(seal, Some(resumed), None), Admission::Refused(_)));
    }
}

#[test]
fn token_admits_one_of_two_concurrent_agents() {
    let shape = shape();
    let state = state([in_stage(&shape, "web-0", stage(StageName::BootstrapRunning))]);
    let session = record(&state).stage.session().expect("a session");
    let accepted = Some((session, SEAL));
    assert_eq!(record(&state).admits(SEAL, None, accepted), Admission::Welcome(session));
    assert!(matches!(record(&state).admits(OTHER, None, accepted), Admission::Refused(_)));
    let earlier = Some((SessionId::new(session.get() + 1), SEAL));
    assert_eq!(
        record(&state).admits(OTHER, None, earlier),
        Admission::Welcome(session),
        "the session is over"
    );
}

#[test]
fn attempt_without_an_agent_session_admits_no_agent() {
    let plain = web(1, &Policy::default());
    let running = state([in_stage(&plain, "web-0", stage(StageName::BootstrapRunning))]);
    assert!(matches!(record(&running).admits(SEAL, None, None), Admission::Refused(_)));
    let shape = shape();
    let state_of = |name| state([in_stage(&shape, "web-0", stage(name))]);
    for name in [StageName::New, StageName::EndpointKnown] {
        let admitted = record(&state_of(name)).admits(SEAL, None, None);
        assert!(matches!(admitted, Admission::Refused(_)), "{name:?}");
    }
}

#[test]
fn lost_agent_is_logged_and_changes_no_decision() {
    let shape = shape();
    let mut state = state([in_stage(&shape, "web-0", stage(StageName::Dormant))]);
    assert_eq!(agent_event(&mut state, AgentNews::Lost), Verdict::Stale, "no agent had joined");
    assert_eq!(agent_event(&mut state, AgentNews::Joined(SEAL)), Verdict::Applied);
    assert_eq!(agent_event(&mut state, AgentNews::Lost), Verdict::Applied);
    assert_eq!(agent_event(&mut state, AgentNews::Lost), Verdict::Unchanged);
    let plan = reconcile(&state, &shape, at(3_600_000));
    assert!(plan.is_empty(), "{plan:?}");
    assert_eq!(agent_event(&mut state, AgentNews::Joined(SEAL)), Verdict::Applied);
    assert_eq!(record(&state).agent.expect("an agent").lost_since, None);
    let reported: Vec<_> =
        state.take_notes().into_iter().map(|note| note.what.to_string()).collect();
    assert_eq!(
        reported,
        [
            "the agent joined",
            "lost contact with the agent; the state of the workload is unknown",
            "the agent reconnected",
        ]
    );
}

/// A name, whether an exit is expected in that situation, and the setup of the record.
type Situation = (&'static str, bool, fn(&mut NodeRecord));

/// The operations that may be in progress when a workload exits.
fn situations() -> Vec<Situation> {
    const PRE_STOP: ActionKind = ActionKind::Hook(HookPoint::PreStop);
    vec![
        ("nothing", false, |_| {}),
        ("its start", false, |r| r.pending = Some(pending(CommandKind::StartBootstrap, 1, at(9)))),
        ("a stop", true, |r| r.pending = Some(pending(CommandKind::CancelBootstrap, 1, at(9)))),
        ("a doubted stop", true, |r| {
            r.ambiguity = Some(Box::new(ambiguity(CommandKind::CancelBootstrap, at(9))));
        }),
        ("the hook of a stop", true, |r| r.pending = Some(pending(PRE_STOP, 1, at(9)))),
        ("a doubted hook of a stop", true, |r| {
            r.ambiguity = Some(Box::new(ambiguity(PRE_STOP, at(9))));
        }),
        ("a stop whose hook ran", true, |r| {
            let session = SessionId::new(1);
            r.hooks.passed = Some(HookMark { session, point: HookPoint::PreStop });
        }),
        ("a hook of an earlier stop", false, |r| {
            let session = SessionId::new(0);
            r.hooks.passed = Some(HookMark { session, point: HookPoint::PreStop });
        }),
        ("a start whose hook ran", false, |r| {
            let session = SessionId::new(1);
            r.hooks.passed = Some(HookMark { session, point: HookPoint::PostStart });
        }),
        ("its deletion", true, |r| {
            r.deletion = Some(Deletion { reason: DeleteReason::Undesired, since: T0 });
        }),
    ]
}

/// It counts once, only in its own session, and like an exit that the provider saw.
#[test]
fn exit_reported_by_an_agent_counts_unless_the_workload_is_being_stopped() {
    use StageName::{BootstrapRunning, Dormant, HandedOff, SwactorJoined};
    let (shape, now) = (shape(), at(60_000));
    for name in StageName::ALL {
        let runs = [BootstrapRunning, SwactorJoined, HandedOff, Dormant].contains(&name);
        for (what, stops, begin) in situations() {
            let mut record = in_stage(&shape, "web-0", stage(name));
            begin(&mut record);
            let reported = record.exited_workload(SessionId::new(1));
            let counts = runs && !stops;
            assert_eq!(
                reported,
                counts.then_some(&ProviderMetadata::default()),
                "{name:?} under {what}"
            );
            assert_eq!(
                record.exited_workload(SessionId::new(2)),
                None,
                "{name:?}: another session"
            );

            let (slot, attempt) = (record.slot.clone(), record.attempt);
            let mut state = state([record]);
            let before = of(&state, "web-0");
            let (status, tail) = (ExitStatus::Code(1), Redacted::default());
            let workload = ProviderMetadata::default();
            let verdict = state.fold(Fact::Exited { slot, attempt, workload, status, tail }, now);
            let after = of(&state, "web-0");
            if counts {
                assert_eq!(verdict, Verdict::Applied, "{name:?} under {what}");
                assert_eq!(after.stage.name(), StageName::Failed, "{name:?} under {what}");
                assert_eq!(
                    after.exited_workload(SessionId::new(1)),
                    None,
                    "the exit is reported once"
                );
            } else {
                assert_eq!(verdict, Verdict::Unchanged, "{name:?} under {what}");
                assert_eq!(after, before, "{name:?} under {what}");
            }
        }
    }
}

#[test]
fn attempt_being_deleted_admits_only_its_known_agent() {
    let going = |agent: bool| {
        let mut state = state([in_stage(&shape(), "web-0", stage(StageName::BootstrapRunning))]);
        if agent {
            assert_eq!(agent_event(&mut state, AgentNews::Joined(SEAL)), Verdict::Applied);
        }
        let deletion = Some(Deletion { reason: DeleteReason::Undesired, since: T0 });
        with(record(&state), |record| record.deletion = deletion)
    };
    let session = going(false).stage.session().expect("a session");
    let welcome = Admission::Welcome(session);
    assert_eq!(
        going(false).admits(SEAL, None, None),
        Admission::Refused("the attempt is being deleted")
    );
    assert_eq!(going(true).admits(SEAL, None, None), welcome);
    assert_eq!(going(true).admits(SEAL, Some(session), None), welcome);
}

/// This includes a node that keeps its agent join mode because its update is paused.
#[test]
fn plan_assumes_that_agents_join() {
    const RUNS: StageName = StageName::BootstrapRunning;
    let shape = shape();
    let node = |name: StageName, joined: bool| {
        let mut state = state([in_stage(&shape, "web-0", stage(name))]);
        if joined {
            assert_eq!(agent_event(&mut state, AgentNews::Joined(SEAL)), Verdict::Applied);
        }
        state
    };
    let other = web(1, &Policy::default());
    let target = other.group(&group("web")).expect("the group").revision;
    let patience = Millis::from_secs(60);
    let begin = RolloutChange::Begin { target, prior: None, reverts: false, patience };
    // One node waits for its agent from the start, the other only later in the plan.
    let mut paused = node(StageName::EndpointKnown, false);
    for fact in
        [Fact::Rollout { group: group("web"), change: begin }, Fact::Paused(group("web"), true)]
    {
        assert_eq!(paused.fold(fact, T0), Verdict::Applied);
    }
    let rows = [
        (self::state([]), &shape),
        (node(RUNS, false), &shape),
        (node(RUNS, true), &shape),
        (paused, &other),
    ];
    for (n, (state, target)) in rows.into_iter().enumerate() {
        let plan = plan_of(&state, target, Scope::All, T0);
        let last = plan.steps.last().map(|step| step.action);
        let closes = ActionKind::from(CommandKind::BootstrapConvergenceObserved);
        assert_eq!((last, plan.blocked.len()), (Some(closes), 0), "row {n}: {plan:?}");
    }
}

#[test]
fn join_timeout_quotes_the_last_output_of_its_session() {
    let shape = shape();
    let mut state = state([in_stage(&shape, "web-0", stage(StageName::BootstrapRunning))]);
    let one = record(&state);
    let (session, until) = one.awaits_log_tail().expect("its last output is still unknown");
    assert_eq!(until, one.since.after(one.policy.timeouts.bootstrap));
    let log_tail = |state: &mut ClusterState, session, text: &str| {
        let (slot, attempt, tail) = (one.slot.clone(), one.attempt, Redacted::new(text));
        state.fold(Fact::Said { slot, attempt, session, tail }, T0)
    };
    assert_eq!(log_tail(&mut state, session.next(), "of another one"), Verdict::Stale);
    let words = "the driver cannot be reached";
    assert_eq!(log_tail(&mut state, session, words), Verdict::Applied);
    assert_eq!(log_tail(&mut state, session, words), Verdict::Unchanged);
    assert_eq!(record(&state).awaits_log_tail(), None);
    let plan = reconcile(&state, &shape, until);
    assert_eq!(plan.transitions, [(slot("web-0"), Transition::TimeOut)]);
    let transition = Transition::TimeOut;
    let decided = Fact::Decided { slot: slot("web-0"), transition };
    assert_eq!(state.fold(decided, until), Verdict::Applied);
    let NodeStage::Failed { failure, .. } = record(&state).stage else { panic!("it failed") };
    assert_eq!(failure.message.as_str(), format!("it did not join in time; last output: {words}"));
    assert_eq!(log_tail(&mut state, session, "too late"), Verdict::Unchanged);
}

#[test]
fn only_the_current_sessions_agent_counts_as_lost() {
    let rows = [
        ("", false),
        ("agent=2", false),
        ("agent=1 agent.lost=-1", false),
        ("agent=2 agent.lost=-1", true),
    ];
    for (facts, missed) in rows {
        let state = crate::support::builders::fleet(
            format!("web-0 #1 v1 dormant member=2 {facts}").trim_end(),
        );
        assert_eq!(of(&state, "web-0").misses_agent(), missed, "{facts}");
    }
}
