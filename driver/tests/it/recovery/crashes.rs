//! Laws of death: a driver that is killed in the middle of any effect, before or after it happened, is followed
//! by one that ends where the first was going, with nothing made twice and nothing left over (P2, R64, C2).

use driver::{StartMode, view::Edit};

use crate::support::test_env::TestEnv;

/// Effects of two nodes on their way up: create, lookup, start, complete.
const UP: usize = 2 * 4;
/// And on their way down: cancel, destroy.
const DOWN: usize = 2 * 2;

fn up(done: bool) {
    for nth in 1..=UP {
        let env = TestEnv::new(2);
        env.world.kill_at(nth, done);
        let run = env.drive(StartMode::Driving);
        run.edit(&env.declare(&[("web", 2)]));
        env.world.until("it dies", |state| state.dead);
        run.kill();
        env.world.revive();

        let run = env.drive(StartMode::Driving);
        run.converged();
        env.world.with(|state| {
            assert_eq!(state.running(), ["web-0", "web-1"], "at {nth}");
            assert_eq!(state.leases.len(), 2, "at {nth}");
        });
        assert!(run.view().nodes.iter().all(|node| node.attempt == 1), "at {nth}");
        run.stop();
        env.world.assert_invariants();
    }
}

fn down(done: bool) {
    for nth in 1..=DOWN {
        let env = TestEnv::new(2);
        let run = env.up(&[("web", 2)]);
        env.world.kill_at(nth, done);
        run.edit(&Edit::Down);
        env.world.until("it dies", |state| state.dead);
        run.kill();
        env.world.revive();

        let run = env.drive(StartMode::Driving);
        run.until("all is gone", |view| view.nodes.is_empty());
        run.converged();
        env.world.with(|state| assert!(state.leases.is_empty(), "at {nth}"));
        run.stop();
        env.world.assert_invariants();
    }
}

#[test]
fn death_before_any_effect_on_the_way_up_costs_nothing() {
    up(false);
}

#[test]
fn death_after_any_effect_on_the_way_up_doubles_nothing() {
    up(true);
}

#[test]
fn death_before_any_effect_on_the_way_down_leaves_nothing() {
    down(false);
}

#[test]
fn death_after_any_effect_on_the_way_down_leaves_nothing() {
    down(true);
}

/// R93, R187: what was acknowledged is carried out, though the driver dies with the answer.
#[test]
fn a_confirmation_outlives_its_driver() {
    let env = TestEnv::new(3);
    let mut run = env.drive(StartMode::Driving);
    for count in [3, 1, 2] {
        run.edit(&env.declare(&[("web", count)]));
        run.kill();
        run = env.drive(StartMode::Driving);
    }
    run.converged();
    assert_eq!(env.world.with(|state| state.running()), ["web-0", "web-1"]);
    assert_eq!(env.world.with(|state| state.leases.len()), 2);
    run.stop();
    env.world.assert_invariants();
}
