//! A node that was proven lost reappears after its replacement is ready.

use reconciler_core::{
    effect::Listing, observed::StageName, reconcile::group_converged, time::Millis,
};

use crate::support::{
    builders::{T0, group, of, shape},
    world::{Fate, World},
};

/// Runs for an hour without an operator.
fn run_unattended(world: &mut World) {
    world.advance(Millis::from_secs(3_600));
    world.inspect_missing();
    world.list(Listing::Complete(world.inventory()));
    let _plan = world.pass();
    while !world.flights.is_empty() {
        world.deliver(0, Fate::Succeed);
    }
}

/// The replacement is kept and other lost nodes are still replaced. Apart from the reappeared node,
/// the count is never exceeded.
#[test]
fn node_that_reappears_after_its_replacement_is_destroyed() {
    let mut world = World::new(shape(&[("web", 5)]), T0);
    assert!(world.settle().is_some());
    let old = of(&world.state, "web-1").attempt;
    let away = world.resources.remove(&old.uuid).expect("the resource exists");
    assert!(world.settle().is_some());
    let new = of(&world.state, "web-1").attempt;
    assert!(new.ordinal > old.ordinal, "it was proven lost and replaced");

    world.resources.insert(old.uuid, away);
    let lost = of(&world.state, "web-2").attempt.uuid;
    world.resources.remove(&lost).expect("the resource exists");
    for _ in 0..8 {
        run_unattended(&mut world);
        assert!(world.resources.len() <= 5, "never more than the count");
    }
    assert!(!world.resources.contains_key(&old.uuid), "the reappeared resource is destroyed");
    assert!(world.settle().is_some());
    let record = of(&world.state, "web-1");
    assert_eq!((record.attempt, record.stage.name()), (new, StageName::Dormant));
    assert_eq!(world.resources.len(), 5);
    let seen = world.state.group(&group("web")).expect("the group");
    let wanted = world.shape.group(&group("web")).expect("declared");
    assert!(group_converged(Some(seen), Some(wanted)));
}
