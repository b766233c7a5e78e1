//! An update's deadline counts only the time in which the update can progress.

use reconciler_core::{
    desired::{ClusterShape, GateCondition, Policy, RunNodeGroupSpec},
    effect::Listing,
    id::{Generation, Uuid},
    limits,
    observed::{ClusterState, Rollout},
    reconcile::standing,
    time::Millis,
};

use super::{budget::policy, outcomes::run};
use crate::support::{
    builders::{RUN, T0, at, fleet, group, lines, node_spec, powered, slot},
    world::{Fate, World},
};

const PATIENCE: Millis = Millis::from_secs(30);

/// Three `web` nodes that depend on `db`. Nodes of the image `slow` never become ready.
fn shape(image: &str, surge: u32) -> ClusterShape {
    let after = [(group("db"), GateCondition::Ready)].into();
    let mut web = Policy { after, ..policy(surge, 1 - surge) };
    web.update.progress_deadline = PATIENCE;
    web.update.observation = Millis::from_secs(if image == "slow" { 9_999 } else { 1 });
    let groups = [
        RunNodeGroupSpec::new(group("db"), 1, node_spec("v1"), Policy::default()),
        RunNodeGroupSpec::new(group("web"), 3, node_spec(image), web),
    ];
    let name = "demo".parse().expect("a name");
    ClusterShape::new(name, RUN, Generation::new(1), groups).expect("a shape")
}

fn up() -> World {
    let mut world = World::new(shape("v1", 0), T0);
    run_for(&mut world, 40);
    world
}

fn run_for(world: &mut World, seconds: usize) {
    run(world, seconds, |_, _| Fate::Succeed);
}

fn gets_through(world: &mut World) {
    run_for(world, 90);
    assert_eq!((standing(&world.state, &world.shape).converged, world.reverts), (true, 0));
}

fn shut(shape: &ClusterShape) -> ClusterShape {
    powered(shape, "db", |power| power.switched(true))
}

/// Nor does the time until a new driver's first plan.
#[test]
fn time_without_a_driver_does_not_count() {
    for (surge, seconds) in [(0, 2), (0, 12), (1, 2), (1, 7)] {
        let mut world = up();
        world.reshape(shape("v2", surge));
        run_for(&mut world, seconds);
        world.advance(PATIENCE);
        world.restart();
        world.advance(PATIENCE);
        gets_through(&mut world);
    }
}

#[test]
fn takeovers_extend_the_deadline_a_limited_number_of_times() {
    let mut world = up();
    world.reshape(shape("slow", 1));
    for _ in 0..=limits::UPDATE_TAKEOVERS_MAX {
        run_for(&mut world, 20);
        assert_eq!(world.reverts, 0);
        world.restart();
    }
    run_for(&mut world, 20);
    assert_eq!(world.reverts, 1);
}

#[test]
fn time_at_a_closed_gate_does_not_count() {
    for surge in [0, 1] {
        let mut world = up();
        world.reshape(shut(&shape("v2", surge)));
        run_for(&mut world, 90);
        world.reshape(shape("v2", surge));
        gets_through(&mut world);
    }
}

#[test]
fn deadline_applies_to_a_started_node_despite_a_closed_gate() {
    let mut world = up();
    world.reshape(shape("slow", 1));
    run_for(&mut world, 10);
    world.reshape(shut(&world.shape));
    run_for(&mut world, 22);
    assert_eq!(world.reverts, 1);
}

#[test]
fn time_blocked_by_an_orphan_does_not_count() {
    for (surge, name, spent) in [(1, "web-3", false), (0, "web-3", false), (1, "web-2", true)] {
        let mut world = up();
        let mut all = world.inventory();
        let mut stray = all[0].clone();
        (stray.slot, stray.attempt) = (slot(name), Uuid::from_bytes([9; 16]));
        stray.site.spent = spent;
        all.push(stray);
        world.list(Listing::Complete(all));
        world.reshape(shape("v2", surge));
        run_for(&mut world, 90);
        assert!(world.state.rollout(&group("web")).is_some_and(|update| update.deadline.is_none()));
        world.list(Listing::Complete(world.inventory()));
        gets_through(&mut world);
    }
}

/// A state that has only an update with these facts.
fn updating(facts: &str) -> ClusterState {
    fleet(&format!("update web target={} patience=900 {facts}", node_spec("v2").revision()))
}

#[test]
fn update_is_due_at_any_time_after_its_deadline() {
    for (now, due) in [(899, false), (900, true), (901, true)] {
        let mut state = updating("deadline=+900");
        state.mark_due(at(now));
        assert_eq!(state.take_dirty().contains(&slot("web-0")), due, "{now}");
    }
}

#[test]
fn zero_takeovers_are_not_serialized() {
    for takeovers in [0, 1] {
        let state = updating(&format!("takeovers={takeovers}"));
        assert_eq!(lines(&state).concat().contains("takeovers="), takeovers > 0);
        let update = state.rollout(&group("web")).expect("an update");
        let written = serde_json::to_string(update).expect("it serializes");
        assert_eq!(written.contains("respite"), takeovers > 0);
        assert_eq!(serde_json::from_str::<Rollout>(&written).expect("read"), *update);
    }
}
