//! Laws of updates in the real loop: a driver that dies at any effect of one is followed by one that finishes it,
//! and an update that fails is taken back by the driver itself (R171, R174, D4, D10).

use driver::StartMode;
use reconciler_core::effect::{CommandKind, FailureClass};

use crate::support::{
    test_env::Run,
    updates::{update_env, with_command},
    world::Fault,
};

/// Effects of an update of two nodes with one to spare: each candidate up, each predecessor down.
const UPDATE: usize = 2 * (4 + 2);

fn replaced(run: &Run) {
    run.until("both are others", |view| {
        view.nodes.iter().all(|node| node.attempt > 1 && node.second.is_none())
    });
    run.converged();
}

fn dies(done: bool) {
    for nth in 1..=UPDATE {
        let env = update_env();
        let run = env.up(&[("web", 2)]);
        env.world.kill_at(nth, done);
        run.edit(&with_command(&env, "other"));
        env.world.until("it dies", |state| state.dead);
        run.kill();
        env.world.revive();

        let run = env.drive(StartMode::Driving);
        replaced(&run);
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
fn death_before_any_effect_of_an_update_costs_nothing() {
    dies(false);
}

#[test]
fn death_after_any_effect_of_an_update_doubles_nothing() {
    dies(true);
}

/// D4: the driver's own plan leads back, the journal says who made the shape, and nothing of the attempt is left.
#[test]
fn an_update_that_fails_is_taken_back_by_the_driver() {
    let env = update_env();
    let run = env.up(&[("web", 2)]);
    let fails = Fault::Fail(FailureClass::Workload);
    env.world.script(CommandKind::StartBootstrap, Some("web-0"), 50, fails);
    run.edit(&with_command(&env, "broken"));
    run.until("the shape is the driver's", |view| view.changed_by.as_deref() == Some("driver"));
    run.until("nothing is under way", |view| {
        let over = view.groups.iter().all(|group| group.update.is_none());
        over && view.nodes.iter().all(|node| node.second.is_none())
    });
    run.rolled_back();
    let view = run.view();
    assert!(view.nodes.iter().all(|node| node.attempt == 1 && node.ready), "{view:#?}");
    assert_eq!(view.groups[0].command, ["serve"]);
    run.stop();

    // What was journaled is what was shown: the next driver has nothing to take back.
    env.world.clear_faults();
    let run = env.drive(StartMode::Driving);
    run.rolled_back();
    assert_eq!(run.view().generation, view.generation);
    assert_eq!(run.view().changed_by.as_deref(), Some("driver"));
    run.stop();
    env.world.assert_invariants();
    assert_eq!(env.world.with(|state| state.leases.len()), 2);
}
