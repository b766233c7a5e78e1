//! A running driver observes again before it makes or confirms a plan.

use std::time::Duration;

use driver::view::{Edit, RefusalKind, RunState};

use crate::support::{
    test_env::{TestEnv, counts, eventually},
    world::ListingMode,
};

/// Only a request makes the driver list this provider, and the provider reports no exit by itself.
fn quiet_env() -> TestEnv {
    let mut env = TestEnv::new(3);
    env.listing_period = Duration::from_hours(1);
    env.world.with(|state| state.watched = false);
    env
}

#[test]
fn a_plan_sees_an_exit_since_the_last_listing() {
    for mode in [ListingMode::Accurate, ListingMode::LeasesOnly] {
        let env = quiet_env();
        let run = env.up(&[("web", 2)]);
        env.world.with(|state| state.listing = mode);
        let before = run.plan(&Edit::None).unwrap();
        env.world.exit("web-0", 1);
        assert_ne!(run.plan(&Edit::None).unwrap().hash, before.hash, "{mode:?}");
        run.stop();
    }
}

#[test]
fn a_confirmation_is_stale_after_an_exit_that_no_listing_has_shown() {
    let env = quiet_env();
    let run = env.up(&[("web", 2)]);
    let edit = counts(&[("web", 1)]);
    let hash = run.plan(&edit).unwrap().hash;
    env.world.exit("web-0", 1);
    // A confirmation that is refused anyway makes the driver list once the plan's listing is old.
    let listings = env.world.with(|state| state.listings);
    eventually("a confirmation lists the provider", || {
        assert!(run.apply(&counts(&[("web", 3)]), hash).is_err());
        env.world.with(|state| state.listings) > listings
    });
    assert_eq!(run.apply(&edit, hash).unwrap_err().kind, RefusalKind::Stale);
    run.stop();
}

#[test]
fn a_listing_that_hangs_does_not_delay_a_removal_but_its_success() {
    let env = quiet_env();
    let run = env.up(&[("web", 2)]);
    env.world.with(|state| state.listing = ListingMode::Delayed);
    run.edit(&Edit::Down);
    run.until("the nodes are gone", |view| view.nodes.is_empty());
    assert_eq!(run.view().state, RunState::Converging);

    env.world.open();
    run.converged();
    run.stop();
}
