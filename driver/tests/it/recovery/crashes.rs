//! Kills the driver before and after each effect. The next driver must finish the work, with
//! nothing duplicated or leaked.

use driver::{StartMode, view::Edit};

use crate::support::test_env::TestEnv;

/// Effects needed to start two nodes: create, lookup, start and complete for each.
const UP: usize = 2 * 4;
/// Effects needed to remove them: cancel and destroy for each.
const DOWN: usize = 2 * 2;

fn up(done: bool) {
    for nth in 1..=UP {
        let env = TestEnv::new(2);
        env.world.kill_at(nth, done);
        let run = env.drive(StartMode::Driving);
        run.edit(&env.declare(&[("web", 2)]));
        env.world.until("the driver crashes", |state| state.dead);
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
        env.world.until("the driver crashes", |state| state.dead);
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
fn scale_up_finishes_after_a_crash_before_any_effect() {
    up(false);
}

#[test]
fn scale_up_finishes_after_a_crash_after_any_effect() {
    up(true);
}

#[test]
fn teardown_finishes_after_a_crash_before_any_effect() {
    down(false);
}

#[test]
fn teardown_finishes_after_a_crash_after_any_effect() {
    down(true);
}

#[test]
fn acknowledged_edit_survives_a_crash() {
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
