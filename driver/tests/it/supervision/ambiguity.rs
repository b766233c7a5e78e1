//! Laws of doubt in the real loop: unknown outcomes are adopted, absence needs proof, and whoever is stale holds.

use driver::{StartMode, view::Edit};
use reconciler_core::{effect::CommandKind, hold::HoldCode, id::Fence};

use crate::support::{
    test_env::{TestEnv, counts},
    world::{Fault, ListingMode},
};

/// C2, R68, D7: a create that happened although its answer was lost is adopted; it is never made twice.
#[test]
fn a_create_of_unknown_outcome_is_adopted() {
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

/// C2: a create that did not happen is made once more, as the same attempt and with the same key.
#[test]
fn a_create_that_did_not_happen_is_made_with_the_same_key() {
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

/// R67, R68: whichever effect loses its answer, done or not, the node comes up once.
#[test]
fn no_lost_answer_keeps_a_node_from_coming_up() {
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

/// R68, R69, D8: also while deleting; nothing is left, and nothing is forgotten before it is gone.
#[test]
fn no_lost_answer_keeps_a_node_from_going() {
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

/// C1, P1, D6: ten ready nodes, and a provider that claims to have none. The group is held, the event is told
/// once, no effect goes out; when the provider comes to its senses the hold ends by itself.
#[test]
fn an_empty_listing_is_not_believed() {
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
    env.world.until("it is listed", |state| state.listings >= listings + 4);
    let view = run.view();
    let told = view.events.iter().filter(|event| event.text.contains("suddenly missing"));
    assert_eq!(told.map(|event| event.count).collect::<Vec<_>>(), [1]);
    env.world.with(|state| state.listing = ListingMode::Accurate);
    run.until("the hold ends", |view| view.holds.is_empty());
    run.converged();
    assert_eq!(env.world.with(|state| state.calls.len()), calls, "nothing was sent");
    run.stop();
    env.world.assert_invariants();
}

/// C1: a listing that fails changes nothing and says so.
#[test]
fn a_listing_that_fails_changes_nothing() {
    let env = TestEnv::new(3);
    let run = env.up(&[("web", 3)]);
    let calls = env.world.with(|state| {
        state.listing = ListingMode::Failing;
        state.calls.len()
    });
    run.until("the trouble is shown", |view| view.providers[0].trouble.is_some());
    let listings = env.world.with(|state| state.listings);
    env.world.until("it is listed", |state| state.listings >= listings + 3);
    assert_eq!(run.view().ready, 3);
    env.world.with(|state| state.listing = ListingMode::Accurate);
    run.until("the trouble is over", |view| view.providers[0].trouble.is_none());
    assert_eq!(env.world.with(|state| state.calls.len()), calls);
    run.stop();
    env.world.assert_invariants();
}

/// D6: what is gone by its own id is gone, however much of it: proven losses are replaced.
#[test]
fn a_loss_that_is_proven_by_id_is_replaced() {
    let env = TestEnv::new(10);
    let run = env.up(&[("web", 10)]);
    env.world.with(|state| state.leases.clear());
    let again =
        |state: &crate::support::world::WorldState| state.count(CommandKind::CreateLease) == 20;
    env.world.until("all are made anew", again);
    run.converged();
    assert_eq!(env.world.with(|state| state.leases.len()), 10);
    run.stop();
    env.world.assert_invariants();
}

/// C16, D11: a lease that carries a newer fence holds its slot; it is not touched, not even to go.
#[test]
fn a_newer_fence_is_not_touched() {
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
    env.world.until("the other goes", |state| state.leases.len() == 1);
    let listings = env.world.with(|state| state.listings);
    env.world.until("it is listed", |state| state.listings >= listings + 3);
    assert_eq!(env.world.with(|state| state.running()), ["web-1"]);
    run.stop();
    env.world.assert_invariants();
}

/// C16: the first thing that a driver does with a run is to look; what was made meanwhile is not made again.
#[test]
fn a_driver_that_takes_over_looks_first() {
    let env = TestEnv::new(2);
    env.up(&[("web", 2)]).kill();
    let calls = env.world.with(|state| state.calls.len());
    let run = env.drive(StartMode::Driving);
    run.converged();
    let listings = env.world.with(|state| state.listings);
    env.world.until("it is listed", |state| state.listings >= listings + 2);
    assert_eq!(env.world.with(|state| state.calls.len()), calls);
    run.stop();
    env.world.assert_invariants();
}
