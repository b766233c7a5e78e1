//! Laws of failure in the real loop: backoff and holds outlive the driver, a crash in a provider stays its own,
//! an end of a workload is noticed whoever tells of it.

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

/// R61, D5, C6: the time of the next try is computed once, stored, and the same after a restart; nothing is tried
/// before it, and the siblings do not wait for it.
#[test]
fn a_backoff_outlives_its_driver() {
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
    env.world.until("it is listed", |state| state.listings >= listings + 3);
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

/// P6: that only a person can lead on is said of what was looked at, never of what an earlier driver left behind.
#[test]
fn a_run_is_not_called_held_before_it_was_looked_at() {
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

/// R12, P6: a node that fails for ever is held after its attempts, across a restart, and the others are ready.
/// Nothing but the hash that the hold prints releases it, and then it goes on.
#[test]
fn a_crash_loop_is_held_until_exactly_it_is_released() {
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
    assert!(held(&run, "web-1"), "neither a look nor a wrong hash releases");

    assert!(release(Some(shown.hash)).unwrap().released);
    run.converged();
    assert_eq!(release(None).unwrap_err().kind, RefusalKind::Invalid);
    run.stop();
    env.world.assert_invariants();
}

/// D13: a panic in a provider is the failure of that effect alone; what it made before is not forgotten.
fn panics(kind: CommandKind, done: bool) {
    let mut env = TestEnv::new(3);
    env.listing_period = Duration::from_hours(1);
    env.world.script(kind, Some("web-1"), 1, Fault::Panic { done });
    let run = env.up(&[("web", 3)]);
    assert!(run.view().events.iter().any(|event| event.subject == "web-1"
        && event.text.contains("crashed: as it is written in the script")));
    for sibling in ["web-0", "web-2"] {
        assert_eq!(run.node(sibling).attempt, 1);
    }
    env.world.with(|state| assert_eq!(state.leases.len(), 3, "{kind:?} {done}"));
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn a_panic_before_the_lease_is_the_failure_of_one_node() {
    panics(CommandKind::CreateLease, false);
}

#[test]
fn a_panic_after_the_lease_leaks_nothing() {
    panics(CommandKind::CreateLease, true);
}

#[test]
fn a_panic_in_a_bootstrap_is_the_failure_of_one_node() {
    for done in [false, true] {
        panics(CommandKind::StartBootstrap, done);
        panics(CommandKind::BootstrapConvergenceObserved, done);
    }
}

/// R49: an end that is reported, or seen in a listing, is followed by a replacement: a new attempt, no second
/// lease beside the old one.
fn replaced(env: &TestEnv, run: &Run) {
    let again = |state: &crate::support::world::WorldState| {
        state.calls_for(CommandKind::CreateLease, "web-1").len() == 2
    };
    env.world.until("it is made anew", again);
    run.converged();
    assert_eq!(run.node("web-1").attempt, 2);
    env.world.with(|state| {
        assert_eq!(state.running(), ["web-0", "web-1", "web-2"]);
        assert_eq!(state.leases.len(), 3);
    });
}

/// SP3, section 4: an end that is reported needs no listing.
#[test]
fn an_exit_that_is_reported_is_followed_at_once() {
    let mut env = TestEnv::new(3);
    env.listing_period = Duration::from_hours(1);
    let run = env.up(&[("web", 3)]);
    env.world.exit("web-1", 1);
    replaced(&env, &run);
    assert_eq!(env.world.with(|state| state.listings), 1);
    run.stop();
    env.world.assert_invariants();
}

/// R47: with every event lost, the listing tells.
#[test]
fn an_exit_that_nobody_reports_is_seen_in_the_listing() {
    let env = TestEnv::new(3);
    env.world.with(|state| state.watched = false);
    let run = env.up(&[("web", 3)]);
    env.world.exit("web-1", 1);
    replaced(&env, &run);
    run.stop();
    env.world.assert_invariants();
}

/// C1, clarification 11: an end that nobody saw, because no driver ran, is found at the start: in the listing,
/// or where that does not tell, by the watch.
#[test]
fn an_exit_without_a_driver_is_found_at_the_start() {
    for (watched, listing) in [(false, ListingMode::Accurate), (true, ListingMode::LeasesOnly)] {
        let mut env = TestEnv::new(3);
        env.listing_period = Duration::from_hours(1);
        env.world.with(|state| (state.watched, state.listing) = (watched, listing));
        env.up(&[("web", 3)]).stop();
        env.world.exit("web-1", 137);
        let run = env.drive(StartMode::Driving);
        replaced(&env, &run);
        run.stop();
        env.world.assert_invariants();
    }
}
