//! Failures: backoff and holds survive a restart, provider panics are contained, and every exit is
//! noticed.

use std::time::Duration;

use driver::{
    StartMode,
    view::{RefusalKind, RunState},
};
use reconciler_core::{
    effect::{CommandKind, FailureClass},
    hold::HoldCode,
    id::PlanHash,
    time::Millis,
};

use crate::support::{
    test_env::{Run, TestEnv},
    world::{Fault, ListingMode},
};

/// The retry time is computed once and stored. Nothing is retried before it, and other nodes do not
/// wait for it.
#[test]
fn backoff_survives_a_driver_restart() {
    let mut env = TestEnv::new(3);
    env.policy.restart.initial = Millis::from_secs(3_600);
    env.policy.restart.cap = Millis::from_secs(7_200);
    let failure = Fault::Fail(FailureClass::Unavailable);
    env.world.script(CommandKind::CreateLease, Some("web-1"), 1, failure);
    let run = env.drive(StartMode::Driving);
    run.edit(&env.declare(&[("web", 3)]));
    run.until("one backs off, and the others are ready", |view| {
        let backs_off = view.nodes.iter().any(|node| node.reason.contains("backing off"));
        backs_off && view.ready == 2 && view.due.is_some()
    });
    let before = run.node("web-1");
    assert_eq!(before.failures, 1);
    run.kill();

    let run = env.drive(StartMode::Driving);
    let listings = env.world.with(|state| state.listings);
    env.world.until("more listings", |state| state.listings >= listings + 3);
    let after = run.node("web-1");
    assert_eq!((after.due, after.failures), (before.due, 1));
    assert_eq!(env.world.with(|state| state.calls_for(CommandKind::CreateLease, "web-1").len()), 1);

    env.jump(Duration::from_hours(1));
    run.converged();
    let creates = env.world.with(|state| state.calls_for(CommandKind::CreateLease, "web-1"));
    assert_eq!(creates.len(), 2);
    assert_ne!(creates[0].attempt, creates[1].attempt, "a definite failure is a fresh attempt");
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn run_is_not_reported_as_held_before_the_first_listing() {
    let mut env = TestEnv::new(1);
    env.policy.restart.attempts = 1;
    env.world.script(CommandKind::CreateLease, None, 100, Fault::Fail(FailureClass::TimedOut));
    let run = env.drive(StartMode::Driving);
    run.edit(&env.declare(&[("web", 1)]));
    run.until("it is held", |view| view.state == RunState::Held);
    run.stop();
    let driver = env.try_start(StartMode::Driving).unwrap();
    let found = driver.handle().published().borrow().view();
    assert_eq!((found.state, found.holds.len()), (RunState::Converging, 1));
    drop(driver);
    let run = env.drive(StartMode::Driving);
    run.until("it is held", |view| view.state == RunState::Held);
    run.stop();
    env.world.assert_invariants();
}

fn held(run: &Run, slot: &str) -> bool {
    run.view().holds.iter().any(|h| h.subject == slot && h.code == HoldCode::CrashLoop)
}

#[test]
fn crash_loop_is_held_until_released_with_its_hash() {
    let mut env = TestEnv::new(3);
    env.policy.restart.attempts = 3;
    let failure = Fault::Fail(FailureClass::TimedOut);
    env.world.script(CommandKind::CreateLease, Some("web-1"), 1_000, failure);
    let run = env.drive(StartMode::Driving);
    run.edit(&env.declare(&[("web", 3)]));
    run.until("it is held", |view| view.state == RunState::Held && view.ready == 2);
    assert!(held(&run, "web-1"));
    run.kill();

    let run = env.drive(StartMode::Driving);
    run.until("it is held", |view| view.state == RunState::Held);
    assert_eq!(env.world.with(|state| state.calls_for(CommandKind::CreateLease, "web-1").len()), 3);
    env.world.clear_faults();

    let release = |confirm| run.block(run.handle.release("web-1".to_owned(), confirm));
    let shown = release(None).unwrap();
    assert!(!shown.released && shown.holds.len() == 1 && shown.seen.len() == 1, "{shown:?}");
    let way_out = run.view().holds[0].way_out.clone();
    assert!(way_out.ends_with(&format!("release web-1 --confirm {}", shown.hash)), "{way_out}");
    let refusal = release(Some(PlanHash::of(b"another"))).unwrap_err();
    assert_eq!(refusal.kind, RefusalKind::Stale);
    assert!(held(&run, "web-1"), "a preview or a wrong hash must not release the hold");

    assert!(release(Some(shown.hash)).unwrap().released);
    run.converged();
    assert_eq!(release(None).unwrap_err().kind, RefusalKind::Invalid);
    run.stop();
    env.world.assert_invariants();
}

/// Checks that a provider panic fails only that effect, and that anything it created is still
/// tracked.
fn check_panic(kind: CommandKind, done: bool) {
    let mut env = TestEnv::new(3);
    env.listing_period = Duration::from_hours(1);
    env.world.script(kind, Some("web-1"), 1, Fault::Panic { done });
    let run = env.up(&[("web", 3)]);
    assert!(run.view().events.iter().any(|event| event.subject == "web-1"
        && event.text.contains("crashed: scripted fault")));
    for sibling in ["web-0", "web-2"] {
        assert_eq!(run.node(sibling).attempt, 1);
    }
    env.world.with(|state| assert_eq!(state.leases.len(), 3, "{kind:?} {done}"));
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn panic_before_the_lease_fails_one_node() {
    check_panic(CommandKind::CreateLease, false);
}

#[test]
fn panic_after_the_lease_leaks_nothing() {
    check_panic(CommandKind::CreateLease, true);
}

#[test]
fn panic_during_bootstrap_fails_one_node() {
    for done in [false, true] {
        check_panic(CommandKind::StartBootstrap, done);
        check_panic(CommandKind::BootstrapConvergenceObserved, done);
    }
}

/// Checks that `web-1` is replaced by a new attempt, and that its old lease is gone.
fn assert_replaced(env: &TestEnv, run: &Run) {
    let again = |state: &crate::support::world::WorldState| {
        state.calls_for(CommandKind::CreateLease, "web-1").len() == 2
    };
    env.world.until("the node is recreated", again);
    run.converged();
    assert_eq!(run.node("web-1").attempt, 2);
    env.world.with(|state| {
        assert_eq!(state.running(), ["web-0", "web-1", "web-2"]);
        assert_eq!(state.leases.len(), 3);
    });
}

#[test]
fn reported_exit_is_repaired_without_a_listing() {
    let mut env = TestEnv::new(3);
    env.listing_period = Duration::from_hours(1);
    let run = env.up(&[("web", 3)]);
    let listings = env.world.with(|state| state.listings);
    env.world.exit("web-1", 1);
    assert_replaced(&env, &run);
    assert_eq!(env.world.with(|state| state.listings), listings);
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn unreported_exit_is_found_by_a_listing() {
    let env = TestEnv::new(3);
    env.world.with(|state| state.watched = false);
    let run = env.up(&[("web", 3)]);
    env.world.exit("web-1", 1);
    assert_replaced(&env, &run);
    run.stop();
    env.world.assert_invariants();
}

/// The listing finds the exit, or the watch does if the listing has no workload states.
#[test]
fn exit_while_no_driver_ran_is_found_at_startup() {
    for (watched, listing) in [(false, ListingMode::Accurate), (true, ListingMode::LeasesOnly)] {
        let mut env = TestEnv::new(3);
        env.listing_period = Duration::from_hours(1);
        env.world.with(|state| (state.watched, state.listing) = (watched, listing));
        env.up(&[("web", 3)]).stop();
        env.world.exit("web-1", 137);
        let run = env.drive(StartMode::Driving);
        assert_replaced(&env, &run);
        run.stop();
        env.world.assert_invariants();
    }
}
