//! Rolling updates: the next driver finishes an interrupted update, and a failed update is rolled
//! back automatically.

use driver::StartMode;
use reconciler_core::effect::{CommandKind, FailureClass};

use crate::support::{
    test_env::Run,
    updates::{update_env, with_command},
    world::Fault,
};

/// Effects needed to update two nodes: four to start each new node, and two to remove each old one.
const UPDATE_EFFECTS: usize = 2 * (4 + 2);

fn wait_until_replaced(run: &Run) {
    run.until("both nodes are replaced", |view| {
        view.nodes.iter().all(|node| node.attempt > 1 && node.second.is_none())
    });
    run.converged();
}

fn crash_at_each_effect(done: bool) {
    for nth in 1..=UPDATE_EFFECTS {
        let env = update_env();
        let run = env.up(&[("web", 2)]);
        env.world.kill_at(nth, done);
        run.edit(&with_command(&env, "other"));
        env.world.until("the driver crashes", |state| state.dead);
        run.kill();
        env.world.revive();

        let run = env.drive(StartMode::Driving);
        wait_until_replaced(&run);
        env.world.with(|state| {
            assert_eq!(state.running(), ["web-0", "web-1"], "at {nth}");
            assert_eq!(state.leases.len(), 2, "at {nth}");
        });
        let view = run.view();
        assert!(view.groups.iter().all(|group| group.update.is_none()), "at {nth}: {view:#?}");
        assert!(view.nodes.iter().all(|node| node.attempt == 2), "at {nth}");
        run.stop();
        env.world.assert_invariants();
    }
}

#[test]
fn update_finishes_after_a_crash_before_any_effect() {
    crash_at_each_effect(false);
}

#[test]
fn update_finishes_after_a_crash_after_any_effect() {
    crash_at_each_effect(true);
}

#[test]
fn failed_update_is_rolled_back_by_the_driver() {
    let env = update_env();
    let run = env.up(&[("web", 2)]);
    let fails = Fault::Fail(FailureClass::Workload);
    env.world.script(CommandKind::StartBootstrap, Some("web-0"), 50, fails);
    run.edit(&with_command(&env, "broken"));
    run.until("the driver rolls back", |view| view.changed_by.as_deref() == Some("driver"));
    run.until("no update is in progress", |view| {
        let over = view.groups.iter().all(|group| group.update.is_none());
        over && view.nodes.iter().all(|node| node.second.is_none())
    });
    run.rolled_back();
    let view = run.view();
    assert!(view.nodes.iter().all(|node| node.attempt == 1 && node.ready), "{view:#?}");
    assert_eq!(view.groups[0].command, ["serve"]);
    run.stop();

    // The rollback was journaled, so the next driver has nothing to do.
    env.world.clear_faults();
    let run = env.drive(StartMode::Driving);
    run.rolled_back();
    assert_eq!(run.view().generation, view.generation);
    assert_eq!(run.view().changed_by.as_deref(), Some("driver"));
    run.stop();
    env.world.assert_invariants();
    assert_eq!(env.world.with(|state| state.leases.len()), 2);
}
