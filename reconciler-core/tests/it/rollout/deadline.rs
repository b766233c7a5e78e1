//! The deadline of an update counts the time in which it can move, and no other (R175, C8, C10).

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

/// Three of `web` behind a `db`; those of the image `slow` never prove themselves.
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
    live(&mut world, 40);
    world
}

fn live(world: &mut World, seconds: usize) {
    run(world, seconds, |_, _| Fate::Succeed);
}

fn gets_through(world: &mut World) {
    live(world, 90);
    assert_eq!((standing(&world.state, &world.shape).converged, world.reverts), (true, 0));
}

fn shut(shape: &ClusterShape) -> ClusterShape {
    powered(shape, "db", |power| power.switched(true))
}

/// R175, C8: neither the time without a driver counts, nor that in which one waits for its first plan.
#[test]
fn an_update_does_not_fail_while_nobody_drives() {
    for (surge, seconds) in [(0, 2), (0, 12), (1, 2), (1, 7)] {
        let mut world = up();
        world.reshape(shape("v2", surge));
        live(&mut world, seconds);
        world.advance(PATIENCE);
        world.restart();
        world.advance(PATIENCE);
        gets_through(&mut world);
    }
}

/// R175, C10: drivers that die again and again do not keep an update alive that does not come on.
#[test]
fn takeovers_give_time_only_so_often() {
    let mut world = up();
    world.reshape(shape("slow", 1));
    for _ in 0..=limits::UPDATE_TAKEOVERS_MAX {
        live(&mut world, 20);
        assert_eq!(world.reverts, 0);
        world.restart();
    }
    live(&mut world, 20);
    assert_eq!(world.reverts, 1);
}

/// R167, R175: the clock stands at a closed gate.
#[test]
fn an_update_does_not_fail_at_a_gate() {
    for surge in [0, 1] {
        let mut world = up();
        world.reshape(shut(&shape("v2", surge)));
        live(&mut world, 90);
        world.reshape(shape("v2", surge));
        gets_through(&mut world);
    }
}

/// R175, C10: a gate that closes behind a new node does not excuse it.
#[test]
fn what_runs_is_judged_whatever_the_gates_say() {
    let mut world = up();
    world.reshape(shape("slow", 1));
    live(&mut world, 10);
    world.reshape(shut(&world.shape));
    live(&mut world, 22);
    assert_eq!(world.reverts, 1);
}

/// R175, C4: the clock stands while an orphan has the place or the name of the next node.
#[test]
fn an_update_does_not_fail_for_an_orphan() {
    for (surge, name, spent) in [(1, "web-3", false), (0, "web-3", false), (1, "web-2", true)] {
        let mut world = up();
        let mut all = world.inventory();
        let mut stray = all[0].clone();
        (stray.slot, stray.attempt) = (slot(name), Uuid::from_bytes([9; 16]));
        stray.site.spent = spent;
        all.push(stray);
        world.list(Listing::Complete(all));
        world.reshape(shape("v2", surge));
        live(&mut world, 90);
        assert!(world.state.rollout(&group("web")).is_some_and(|update| update.deadline.is_none()));
        world.list(Listing::Complete(world.inventory()));
        gets_through(&mut world);
    }
}

/// Nothing but an update with these facts.
fn updating(facts: &str) -> ClusterState {
    fleet(&format!("update web target={} patience=900 {facts}", node_spec("v2").revision()))
}

/// R175: however late the clock is read.
#[test]
fn an_update_comes_up_for_decision_from_its_deadline_on() {
    for (now, due) in [(899, false), (900, true), (901, true)] {
        let mut state = updating("deadline=+900");
        state.mark_due(at(now));
        assert_eq!(state.take_dirty().contains(&slot("web-0")), due, "{now}");
    }
}

#[test]
fn takeovers_are_written_down_only_where_there_were_any() {
    for takeovers in [0, 1] {
        let state = updating(&format!("takeovers={takeovers}"));
        assert_eq!(lines(&state).concat().contains("takeovers="), takeovers > 0);
        let update = state.rollout(&group("web")).expect("an update");
        let written = serde_json::to_string(update).expect("written");
        assert_eq!(written.contains("respite"), takeovers > 0);
        assert_eq!(serde_json::from_str::<Rollout>(&written).expect("read"), *update);
    }
}
