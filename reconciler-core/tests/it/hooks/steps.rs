//! The order of hooks among the steps, and the effect of a failed hook.

use reconciler_core::{
    desired::{Hook, HookPoint, Hooks, Policy},
    effect::{ActionKind, CommandKind, ExitStatus, FailureClass},
    fold::Fact,
    hold::HoldCode,
    observed::{NodeRecord, ProviderMetadata, Remains},
    plan::{Scope, StoredPlan},
    redact::Redacted,
    time::Millis,
};

use crate::{
    plan::steps::plan_of,
    rollout::outcomes::{refuse, run},
    support::{
        builders::{T0, node_spec, powered, shape_with, slot},
        trace::hooks,
        world::{Fate, World},
    },
};

/// Selects all hooks in `trace::hooks`.
pub(crate) const ALL: u64 = 3;
pub(crate) const PRE_START: ActionKind = ActionKind::Hook(HookPoint::PreStart);
pub(crate) const POST_START: ActionKind = ActionKind::Hook(HookPoint::PostStart);
pub(crate) const PRE_STOP: ActionKind = ActionKind::Hook(HookPoint::PreStop);
pub(crate) const POST_STOP: ActionKind = ActionKind::Hook(HookPoint::PostStop);
const CREATE: ActionKind = ActionKind::Command(CommandKind::CreateLease);
const LOOKUP: ActionKind = ActionKind::Command(CommandKind::LookupEndpoint);
pub(crate) const START: ActionKind = ActionKind::Command(CommandKind::StartBootstrap);
const CLOSE: ActionKind = ActionKind::Command(CommandKind::BootstrapConvergenceObserved);
pub(crate) const CANCEL: ActionKind = ActionKind::Command(CommandKind::CancelBootstrap);
const DESTROY: ActionKind = ActionKind::Command(CommandKind::DestroyLease);

/// One `web` node with the hooks of `trace::hooks(nth)`.
pub(crate) fn hooked(nth: u64) -> World {
    let policy = Policy { hooks: hooks(nth), ..Policy::default() };
    let mut world = World::new(shape_with(1, &[("web", 1, "v1")], &policy), T0);
    world.endpoints_late = true;
    world
}

/// Like `hooked`, but converged and with an empty log.
pub(crate) fn settled(nth: u64) -> World {
    let mut world = hooked(nth);
    assert!(world.settle().is_some());
    world.log.clear();
    world
}

/// Takes the actions sent since the last call.
pub(crate) fn sent(world: &mut World) -> Vec<ActionKind> {
    world.log.drain(..).map(|(_, _, kind)| kind).collect()
}

pub(crate) fn node(world: &World) -> NodeRecord {
    NodeRecord::clone(world.state.record(&slot("web-0")).expect("a record"))
}

/// Stops or starts the group `web`.
fn set_stopped(world: &mut World, off: bool) {
    world.reshape(powered(&world.shape, "web", |set_stopped| set_stopped.switched(off)));
}

#[test]
fn hooks_run_around_start_and_stop_once_per_session() {
    let mut world = hooked(ALL);
    let up = [CREATE, LOOKUP, PRE_START, START, POST_START, CLOSE];
    assert!(world.settle().is_some());
    assert_eq!(sent(&mut world), up);
    set_stopped(&mut world, true);
    assert!(world.settle().is_some());
    assert_eq!(sent(&mut world), [PRE_STOP, CANCEL, POST_STOP]);
    set_stopped(&mut world, false);
    assert!(world.settle().is_some());
    assert_eq!(sent(&mut world), up[2..], "the second session has hooks of its own");
    world.reshape(shape_with(9, &[], &Policy::default()));
    assert!(world.settle().is_some());
    assert_eq!(sent(&mut world), [PRE_STOP, CANCEL, POST_STOP, DESTROY]);
}

#[test]
fn plan_shows_hooks_as_irreversible_steps() {
    let world = hooked(ALL);
    let plan = plan_of(&world.state, &world.shape, Scope::All, world.now);
    let kinds: Vec<_> = plan.steps.iter().map(|step| step.action).collect();
    assert_eq!(kinds, [CREATE, LOOKUP, PRE_START, START, POST_START, CLOSE]);
    for (step, point) in
        [(&plan.steps[2], HookPoint::PreStart), (&plan.steps[4], HookPoint::PostStart)]
    {
        assert_eq!((step.inverse, step.brings.hook), (None, Some(point)));
        assert_eq!((step.requires.stage, step.requires.lease), (step.brings.stage, true));
        assert_eq!(step.brings.to_string().parse(), Ok(step.brings));
        assert_eq!(step.key().to_string().parse(), Ok(step.key()));
    }
    assert_eq!(plan.steps[3].requires.hook, Some(HookPoint::PreStart), "a start requires its hook");
    let read = StoredPlan::read(&plan.canonical(), plan.hash).expect("a plan");
    assert_eq!(read.steps, plan.steps);
}

#[test]
fn restart_runs_stop_and_start_hooks() {
    let mut world = settled(ALL);
    world.reshape(powered(
        &world.shape,
        "web",
        reconciler_core::desired::DesiredRunState::restarted,
    ));
    assert!(world.settle().is_some());
    let both = [PRE_STOP, CANCEL, POST_STOP, PRE_START, START, POST_START, CLOSE];
    assert_eq!(sent(&mut world), both);
}

#[test]
fn changing_a_hook_replaces_no_node() {
    let mut world = settled(0);
    let before = node(&world).attempt;
    let policy = Policy { hooks: hooks(2), ..Policy::default() };
    world.reshape(shape_with(2, &[("web", 1, "v1")], &policy));
    assert!(world.settle().is_some());
    assert_eq!((sent(&mut world), node(&world).attempt), (Vec::new(), before));
    set_stopped(&mut world, true);
    assert!(world.settle().is_some());
    assert_eq!(sent(&mut world), [PRE_STOP, CANCEL, POST_STOP]);
}

#[test]
fn stored_data_does_not_mention_hooks_unless_declared() {
    let record = serde_json::to_string(&node(&settled(0))).expect("a record");
    assert!(!record.contains("hook"), "{record}");
    assert!(!Policy::default().canon().write().contains("hook"));
    let bare = node_spec("v1").revision();
    assert_eq!(node(&settled(ALL)).revision, bare, "hooks are not part of the revision");
}

#[test]
fn failed_start_hook_fails_the_attempt() {
    for (failing, steps) in [(PRE_START, &[CREATE, LOOKUP, PRE_START][..]), (POST_START, &[])] {
        let mut world = hooked(ALL);
        run(&mut world, 3_000, |_, kind| refuse(kind == failing));
        let record = node(&world);
        assert_eq!(record.hold.as_ref().map(|hold| hold.code), Some(HoldCode::CrashLoop));
        assert_eq!(record.attempt.ordinal.get(), u64::from(record.policy.restart.attempts));
        let log = sent(&mut world);
        assert!(log.starts_with(steps), "{log:?}");
        assert!(!log.contains(&CLOSE), "it never joined: {log:?}");
        assert!(!log.contains(&PRE_STOP), "a failed attempt runs no pre-stop hook: {log:?}");
        assert_eq!(log.contains(&CANCEL), failing == POST_START, "{log:?}");
        assert!(world.resources.is_empty(), "nothing leaks");
    }
}

#[test]
fn stop_continues_after_its_hook_fails_three_times() {
    let tables = [
        (PRE_STOP, FailureClass::Workload, vec![PRE_STOP, PRE_STOP, PRE_STOP, CANCEL, POST_STOP]),
        (
            POST_STOP,
            FailureClass::Workload,
            vec![PRE_STOP, CANCEL, POST_STOP, POST_STOP, POST_STOP],
        ),
        (PRE_STOP, FailureClass::Invalid, vec![PRE_STOP, CANCEL, POST_STOP]),
    ];
    for (failing, class, want) in tables {
        let mut world = settled(ALL);
        set_stopped(&mut world, true);
        run(
            &mut world,
            60,
            |_, kind| {
                if kind == failing { Fate::Refuse(class) } else { Fate::Succeed }
            },
        );
        assert_eq!(sent(&mut world), want);
        assert_eq!((node(&world).hold, node(&world).retry), (None, None));
    }
}

#[test]
fn stop_hooks_do_not_run_after_the_workload_exits_by_itself() {
    let mut world = settled(ALL);
    let attempt = node(&world).attempt;
    let (workload, status) = (ProviderMetadata::default(), ExitStatus::Code(3));
    let (slot, tail) = (slot("web-0"), Redacted::default());
    let _failed =
        world.state.fold(Fact::Exited { slot, attempt, workload, status, tail }, world.now);
    run(&mut world, 1, |_, _| Fate::Succeed);
    run(&mut world, 1, |_, _| Fate::Succeed);
    assert_eq!(sent(&mut world), [DESTROY]);
}

#[test]
fn exit_during_a_pre_stop_hook_is_not_a_failure() {
    let mut world = settled(ALL);
    set_stopped(&mut world, true);
    let _plan = world.pass();
    let attempt = node(&world).attempt;
    for hook_ran in [false, true] {
        if hook_ran {
            world.deliver(0, Fate::Succeed);
        }
        let (slot, tail) = (slot("web-0"), Redacted::default());
        let (workload, status) = (ProviderMetadata::default(), ExitStatus::Code(0));
        let exited = Fact::Exited { slot, attempt, workload, status, tail };
        let _ignored = world.state.fold(exited, world.now);
    }
    assert!(world.settle().is_some());
    assert_eq!(sent(&mut world), [PRE_STOP, CANCEL, POST_STOP]);
    assert_eq!((node(&world).attempt, node(&world).backoff.failures), (attempt, 0));
}

/// The effect gets just enough extra time to kill the hook and report.
#[test]
fn hook_deadline_follows_its_timeout() {
    let mut world = hooked(ALL);
    let _plan = world.pass();
    while !world.flights.iter().any(|flight| flight.action.kind() == PRE_START) {
        world.deliver(0, Fate::Succeed);
        let _plan = world.pass();
    }
    let flight = world.flights.first().expect("the hook is in flight");
    let hook = Hook { argv: vec!["true".to_owned()], timeout: Millis::from_secs(10) };
    assert_eq!(flight.deadline, world.now.after(hook.effect_timeout()));
    assert!(hook.effect_timeout() > hook.timeout);
}

#[test]
fn late_hook_result_of_a_failed_attempt_changes_nothing() {
    let mut world = hooked(ALL);
    while !world.flights.iter().any(|flight| flight.action.kind() == POST_START) {
        world.deliver(0, Fate::Succeed);
        world.advance(Millis::from_secs(1));
        let _plan = world.pass();
    }
    let attempt = node(&world).attempt;
    let (slot, tail) = (slot("web-0"), Redacted::default());
    let (workload, status) = (ProviderMetadata::default(), ExitStatus::Code(3));
    let _failed =
        world.state.fold(Fact::Exited { slot, attempt, workload, status, tail }, world.now);
    let failed = node(&world);
    world.deliver(0, Fate::Succeed);
    assert_eq!(node(&world), failed);
    let lease = matches!(
        failed.stage,
        reconciler_core::observed::NodeStage::Failed { remains: Remains::Lease { .. }, .. }
    );
    assert!(lease, "{failed:?}");
}

#[test]
fn action_names_round_trip_and_hooks_are_not_commands() {
    let commands = CommandKind::ALL.map(ActionKind::Command).into_iter();
    let all = commands.chain(HookPoint::ALL.map(ActionKind::Hook));
    for kind in all {
        assert_eq!(ActionKind::from_name(kind.as_str()), Some(kind));
        let text = serde_json::to_string(&kind).expect("a name");
        assert_eq!(text, format!("\"{}\"", kind.as_str()));
        assert_eq!(serde_json::from_str::<ActionKind>(&text).expect("a kind"), kind);
    }
    assert!(serde_json::from_str::<ActionKind>("\"hook-mid-start\"").is_err());
    assert!(Hooks::default().is_empty() && !hooks(ALL).is_empty());
}

#[test]
fn post_stop_hook_is_owed_until_it_has_run() {
    let mut world = settled(ALL);
    let session = node(&world).stage.session();
    set_stopped(&mut world, true);
    let mut owed = Vec::new();
    for _ in 0..8 {
        run(&mut world, 1, |_, _| Fate::Succeed);
        owed.push(node(&world).hooks.stopped);
    }
    assert!(owed.contains(&session), "{owed:?}");
    assert_eq!(owed.last(), Some(&None), "{owed:?}");
    assert_eq!(sent(&mut world), [PRE_STOP, CANCEL, POST_STOP]);
}
