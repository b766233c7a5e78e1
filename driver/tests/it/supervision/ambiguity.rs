//! Ambiguous outcomes: resources are adopted, absence needs proof, and a stale driver holds.

use driver::{StartMode, view::Edit};
use reconciler_core::{effect::CommandKind, hold::HoldCode, id::Fence};

use crate::support::{
    test_env::{TestEnv, counts},
    world::{Fault, ListingMode},
};

#[test]
fn create_with_a_lost_response_is_adopted() {
    let env = TestEnv::new(2);
    env.world.script(
        CommandKind::CreateLease,
        Some("web-0"),
        1,
        Fault::LoseResponse { done: true },
    );
    let run = env.up(&[("web", 2)]);
    assert_eq!(env.world.with(|state| state.calls_for(CommandKind::CreateLease, "web-0").len()), 1);
    assert_eq!(run.node("web-0").attempt, 1);
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn create_without_effect_is_retried_with_the_same_key() {
    let env = TestEnv::new(2);
    env.world.script(
        CommandKind::CreateLease,
        Some("web-0"),
        1,
        Fault::LoseResponse { done: false },
    );
    let run = env.up(&[("web", 2)]);
    let creates = env.world.with(|state| state.calls_for(CommandKind::CreateLease, "web-0"));
    assert_eq!(creates.len(), 2);
    assert_eq!((creates[0].attempt, creates[0].key), (creates[1].attempt, creates[1].key));
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn node_starts_despite_any_lost_response() {
    for kind in [
        CommandKind::LookupEndpoint,
        CommandKind::StartBootstrap,
        CommandKind::BootstrapConvergenceObserved,
    ] {
        for done in [false, true] {
            let env = TestEnv::new(2);
            env.world.script(kind, Some("web-0"), 1, Fault::LoseResponse { done });
            let run = env.up(&[("web", 2)]);
            assert_eq!(env.world.with(|state| state.running()), ["web-0", "web-1"]);
            assert_eq!(run.node("web-0").attempt, 1, "{kind:?} {done}");
            run.stop();
            env.world.assert_invariants();
        }
    }
}

#[test]
fn node_is_deleted_despite_any_lost_response() {
    for kind in [CommandKind::CancelBootstrap, CommandKind::DestroyLease] {
        for done in [false, true] {
            let env = TestEnv::new(2);
            let run = env.up(&[("web", 2)]);
            env.world.script(kind, Some("web-1"), 1, Fault::LoseResponse { done });
            run.edit(&counts(&[("web", 1)]));
            run.converged();
            assert_eq!(env.world.with(|state| state.running()), ["web-0"]);
            assert_eq!(env.world.with(|state| state.leases.len()), 1, "{kind:?} {done}");
            run.stop();
            env.world.assert_invariants();
        }
    }
}

/// The event is logged once and no effect is sent. The hold ends by itself when the listing
/// recovers.
#[test]
fn suddenly_empty_listing_holds_the_group() {
    let env = TestEnv::new(10);
    let run = env.up(&[("web", 10)]);
    let calls = env.world.with(|state| {
        state.listing = ListingMode::Empty;
        state.calls.len()
    });
    let implausible = |code: HoldCode| code == HoldCode::Implausible;
    run.until("the group is held", |view| {
        view.holds.iter().any(|hold| hold.subject == "web" && implausible(hold.code))
    });
    let listings = env.world.with(|state| state.listings);
    env.world.until("more listings", |state| state.listings >= listings + 4);
    let view = run.view();
    let logged = view.events.iter().filter(|event| event.text.contains("suddenly missing"));
    assert_eq!(logged.map(|event| event.count).collect::<Vec<_>>(), [1]);
    env.world.with(|state| state.listing = ListingMode::Accurate);
    run.until("the hold ends", |view| view.holds.is_empty());
    run.converged();
    assert_eq!(env.world.with(|state| state.calls.len()), calls, "nothing was sent");
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn failed_listing_changes_nothing() {
    let env = TestEnv::new(3);
    let run = env.up(&[("web", 3)]);
    let calls = env.world.with(|state| {
        state.listing = ListingMode::Failing;
        state.calls.len()
    });
    run.until("the provider error is reported", |view| view.providers[0].trouble.is_some());
    let listings = env.world.with(|state| state.listings);
    env.world.until("more listings", |state| state.listings >= listings + 3);
    assert_eq!(run.view().ready, 3);
    env.world.with(|state| state.listing = ListingMode::Accurate);
    run.until("the provider error is cleared", |view| view.providers[0].trouble.is_none());
    assert_eq!(env.world.with(|state| state.calls.len()), calls);
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn nodes_confirmed_gone_by_inspection_are_replaced() {
    let env = TestEnv::new(10);
    let run = env.up(&[("web", 10)]);
    env.world.with(|state| state.leases.clear());
    let again =
        |state: &crate::support::world::WorldState| state.count(CommandKind::CreateLease) == 20;
    env.world.until("all nodes are recreated", again);
    run.converged();
    assert_eq!(env.world.with(|state| state.leases.len()), 10);
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn lease_with_a_newer_fence_is_not_touched() {
    let env = TestEnv::new(3);
    let run = env.up(&[("web", 2)]);
    env.world.with(|state| {
        let mine = state.leases.values_mut().find(|lease| lease.slot.index == 1).unwrap();
        mine.fence = Fence::new(99);
    });
    run.until("the slot is held", |view| {
        view.holds.iter().any(|hold| hold.code == HoldCode::NewerFence)
    });
    run.edit(&Edit::Down);
    env.world.until("the other node is destroyed", |state| state.leases.len() == 1);
    let listings = env.world.with(|state| state.listings);
    env.world.until("more listings", |state| state.listings >= listings + 3);
    assert_eq!(env.world.with(|state| state.running()), ["web-1"]);
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn new_driver_adopts_existing_nodes() {
    let env = TestEnv::new(2);
    env.up(&[("web", 2)]).kill();
    let calls = env.world.with(|state| state.calls.len());
    let run = env.drive(StartMode::Driving);
    run.converged();
    let listings = env.world.with(|state| state.listings);
    env.world.until("more listings", |state| state.listings >= listings + 2);
    assert_eq!(env.world.with(|state| state.calls.len()), calls);
    run.stop();
    env.world.assert_invariants();
}
