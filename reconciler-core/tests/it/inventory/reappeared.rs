//! A node that was proven lost and comes back once another one serves in its place (C9).

use reconciler_core::{
    effect::Listing, observed::StageName, reconcile::group_converged, time::Millis,
};

use crate::support::{
    builders::{T0, group, of, shape},
    world::{Fate, World},
};

/// An hour goes by, and what is decided is done, but nobody helps.
fn alone(world: &mut World) {
    world.advance(Millis::from_secs(3_600));
    world.look_missing();
    world.list(Listing::Complete(world.inventory()));
    let _plan = world.pass();
    while !world.flights.is_empty() {
        world.deliver(0, Fate::Succeed);
    }
}

/// C9: the one that is declared and serves is kept; the one that came back is ended, exactly once, whoever is lost
/// meanwhile is made anew, and at no time are there more than wanted but for what came by itself.
#[test]
fn who_comes_back_after_its_replacement_is_ended() {
    let mut world = World::new(shape(&[("web", 5)]), T0);
    assert!(world.settle().is_some());
    let old = of(&world.state, "web-1").attempt;
    let away = world.things.remove(&old.uuid).expect("it is there");
    assert!(world.settle().is_some());
    let new = of(&world.state, "web-1").attempt;
    assert!(new.ordinal > old.ordinal, "it was proven lost and replaced");

    world.things.insert(old.uuid, away);
    let lost = of(&world.state, "web-2").attempt.uuid;
    world.things.remove(&lost).expect("it is there");
    for _ in 0..8 {
        alone(&mut world);
        assert!(world.things.len() <= 5, "never more than the count");
    }
    assert!(!world.things.contains_key(&old.uuid), "what came back is gone");
    assert!(world.settle().is_some());
    let record = of(&world.state, "web-1");
    assert_eq!((record.attempt, record.stage.name()), (new, StageName::Dormant));
    assert_eq!(world.things.len(), 5);
    let seen = world.state.group(&group("web")).expect("the group");
    let wanted = world.shape.group(&group("web")).expect("declared");
    assert!(group_converged(Some(seen), Some(wanted)));
}
