//! Start, stop and restart, dependencies and jobs, including over the socket and across driver
//! crashes.

use driver::{
    StartMode,
    view::{Edit, RefusalKind, RunState},
};
use reconciler_core::{
    desired::{ClusterShape, DesiredRunState, GateCondition, GroupKind, Policy, RunNodeGroupSpec},
    effect::CommandKind,
    id::{Generation, GroupId},
};

use crate::support::{
    test_env::{Run, TestEnv, fast_policy, source},
    world::Fault,
};

const START: CommandKind = CommandKind::StartBootstrap;
/// Effects needed to restart two nodes: cancel, start and complete for each.
const RESTART_EFFECTS: usize = 2 * 3;

fn subjects(names: &[&str]) -> Vec<String> {
    names.iter().map(|name| (*name).to_owned()).collect()
}

fn group(name: &str) -> GroupId {
    name.parse().unwrap()
}

/// Returns `shape` with another policy for one of its groups.
fn with_policy(shape: &ClusterShape, name: &str, policy: &Policy) -> ClusterShape {
    let groups = shape.groups().map(|spec| {
        let policy = if spec.group.as_str() == name { policy } else { &*spec.policy };
        let mut spec = RunNodeGroupSpec::clone(spec);
        spec.policy = policy.clone().into();
        spec
    });
    ClusterShape::new(shape.run.clone(), shape.uuid, Generation::new(1), groups).unwrap()
}

fn file(shape: ClusterShape, digest: &str) -> Edit {
    Edit::File { shape: Box::new(shape), digest: digest.to_owned() }
}

/// Plans and applies over the socket.
fn over_the_socket(run: &Run, edit: &Edit) {
    let client = run.client();
    let plan = run.block(client.plan(edit.clone())).unwrap();
    run.block(client.apply(edit.clone(), plan.hash, source())).unwrap();
    run.until("converged", |view| view.state == RunState::Converged);
}

#[test]
fn every_edit_works_over_the_socket() {
    let env = TestEnv::new(4);
    let run = env.drive(StartMode::Driving);
    let after = [(group("db"), GateCondition::Ready)].into();
    let shape = with_policy(
        &env.shape(&[("api", 2), ("db", 1)]),
        "api",
        &Policy { after, ..fast_policy() },
    );
    let off = shape
        .with_power([(group("api"), DesiredRunState::default().switched_slot(1, true, 2))].into());
    over_the_socket(&run, &file(off, "first"));
    env.world.with(|state| assert_eq!(state.running(), ["api-0", "db-0"]));

    let all = subjects(&["api"]);
    over_the_socket(&run, &Edit::Start { subjects: all.clone() });
    env.world.with(|state| assert_eq!(state.running(), ["api-0", "api-1", "db-0"]));
    over_the_socket(&run, &Edit::Restart { subjects: subjects(&["api-0"]) });
    env.world.with(|state| assert_eq!(state.calls_for(START, "api-0").len(), 2));
    over_the_socket(&run, &Edit::Stop { subjects: all });
    env.world.with(|state| {
        assert_eq!((state.running(), state.leases.len()), (vec!["db-0".to_owned()], 3));
    });
    let refused = run.plan(&Edit::Remove { groups: vec![group("db")] }).unwrap_err();
    assert_eq!(refused.kind, RefusalKind::Invalid, "{refused:?}");
    assert_eq!(
        run.plan(&Edit::Run { groups: vec![group("db")] }).unwrap_err().kind,
        RefusalKind::Invalid
    );
    over_the_socket(&run, &Edit::Remove { groups: vec![group("api"), group("db")] });
    env.world.with(|state| assert!(state.leases.is_empty()));
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn restart_finishes_after_a_crash_at_any_effect() {
    for done in [false, true] {
        for nth in 1..=RESTART_EFFECTS {
            let env = TestEnv::new(2);
            let run = env.up(&[("web", 2)]);
            env.world.kill_at(nth, done);
            run.edit(&Edit::Restart { subjects: subjects(&["web"]) });
            env.world.until("the driver crashes", |state| state.dead);
            run.kill();
            env.world.revive();

            let run = env.drive(StartMode::Driving);
            run.converged();
            env.world.with(|state| {
                assert_eq!(state.running(), ["web-0", "web-1"], "at {nth}, {done}");
                for slot in ["web-0", "web-1"] {
                    let keys: Vec<_> =
                        state.calls_for(START, slot).iter().map(|call| call.key).collect();
                    assert!(
                        keys.iter().any(|key| *key != keys[0]),
                        "{slot} was restarted: {keys:?}"
                    );
                }
            });
            run.stop();
            env.world.assert_invariants();
        }
    }
}

#[test]
fn stop_survives_a_driver_crash() {
    for done in [false, true] {
        let env = TestEnv::new(2);
        let run = env.up(&[("web", 2)]);
        env.world.kill_at(1, done);
        run.edit(&Edit::Stop { subjects: subjects(&["web"]) });
        env.world.until("the driver crashes", |state| state.dead);
        run.kill();
        env.world.revive();
        let run = env.drive(StartMode::Driving);
        run.converged();
        env.world.with(|state| {
            assert!(state.running().is_empty());
            assert_eq!((state.leases.len(), state.count(CommandKind::CreateLease)), (2, 2));
        });
        assert_eq!(run.view().groups[0].off, 2);
        run.stop();
        env.world.assert_invariants();
    }
}

/// The lost response does not count as a failure of the node.
#[test]
fn stop_with_a_lost_response_is_resolved_by_inspection() {
    for done in [false, true] {
        let env = TestEnv::new(1);
        let run = env.up(&[("web", 1)]);
        env.world.script(CommandKind::CancelBootstrap, None, 1, Fault::LoseResponse { done });
        run.edit(&Edit::Stop { subjects: subjects(&["web"]) });
        run.converged();
        env.world.with(|state| assert!(state.running().is_empty() && state.leases.len() == 1));
        assert_eq!((run.node("web-0").failures, run.node("web-0").attempt), (0, 1));
        run.edit(&Edit::Start { subjects: subjects(&["web-0"]) });
        run.until("it runs", |view| view.ready == 1);
        run.stop();
        env.world.assert_invariants();
    }
}

#[test]
fn dependents_start_when_their_job_completes() {
    let env = TestEnv::new(2);
    let after = [(group("setup"), GateCondition::Completed)].into();
    let shape = env.shape(&[("setup", 1), ("web", 1)]);
    let mut job = Policy { kind: GroupKind::Job, ..fast_policy() };
    job.restart.attempts = 3;
    let shape = with_policy(&shape, "setup", &job);
    let shape = with_policy(&shape, "web", &Policy { after, ..fast_policy() });
    let run = env.drive(StartMode::Driving);
    run.edit(&file(shape, "jobs"));
    run.until("the job is stable", |view| {
        view.due.is_none() && view.nodes.iter().any(|node| node.stage.as_str() == "dormant")
    });
    assert_eq!(run.view().state, RunState::Converging);
    assert_eq!(run.node("web-0").reason, "waiting for setup (0 of 1 completed)");
    env.world.exit("setup-0", 0);
    run.converged();
    assert!(run.node("setup-0").completed && run.node("web-0").ready);
    run.edit(&Edit::Run { groups: vec![group("setup")] });
    run.until("it runs again", |view| {
        view.nodes.iter().any(|node| node.attempt == 2 && node.ready && !node.completed)
    });
    env.world.exit("setup-0", 3);
    run.until("it failed and is tried again", |view| {
        view.nodes.iter().any(|node| node.attempt == 3 && node.ready)
    });
    env.world.exit("setup-0", 0);
    run.converged();
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn restart_starts_what_it_names_if_that_is_stopped() {
    let env = TestEnv::new(2);
    let run = env.up(&[("web", 2)]);
    let running = || env.world.with(|state| state.running());
    let stop = |name| over_the_socket(&run, &Edit::Stop { subjects: subjects(&[name]) });
    let restart =
        |names: &[&str]| over_the_socket(&run, &Edit::Restart { subjects: subjects(names) });

    // `restart --all` names such a group, and must not start the node that was stopped.
    stop("web-1");
    restart(&["web"]);
    assert_eq!(running(), ["web-0"]);

    restart(&["web-1"]);
    assert_eq!(running(), ["web-0", "web-1"]);

    for names in [&["web"][..], &["--rolling", "web"]] {
        stop("web");
        restart(names);
        assert_eq!(running(), ["web-0", "web-1"], "{names:?}");
    }
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn start_and_restart_refuse_a_group_without_nodes() {
    let env = TestEnv::new(1);
    let run = env.up(&[("web", 1)]);
    over_the_socket(&run, &Edit::Counts { counts: [(group("web"), 0)].into() });

    for edit in [
        Edit::Start { subjects: subjects(&["web"]) },
        Edit::Restart { subjects: subjects(&["web"]) },
        Edit::Restart { subjects: subjects(&["--rolling", "web"]) },
    ] {
        let refusal = run.plan(&edit).unwrap_err();
        assert_eq!(refusal.hint.as_deref(), Some("levelhead scale web=1"), "{edit:?}");
    }
    run.stop();
}
