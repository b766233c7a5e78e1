//! The first steps of an update: the trial of its first node, early crashes, and the canary.

use reconciler_core::{
    desired::{ClusterShape, DeclaredGroup, UpdateWatch},
    effect::{ExitStatus, WorkloadState},
    fold::Fact,
    observed::{ClusterState, NodeRecord},
    reconcile::{reconcile, standing},
    redact::Redacted,
    time::Millis,
};
use serde_json::json;

use super::budget::{policy, web};
use crate::support::{
    builders::{T0, group, of},
    world::{Fate, World},
};

/// `shape` as a version 2 file declares it, if the group `name` has no probe.
pub(crate) fn cautious(shape: &ClusterShape, name: &str, canary: Option<u32>) -> ClusterShape {
    let (mut origin, mut declared) = (shape.origin().clone(), DeclaredGroup::default());
    declared.watch = UpdateWatch::FirstNode;
    origin.groups.insert(group(name), declared);
    let mut settings = shape.settings(&group(name)).cloned().unwrap_or_default();
    settings.canary = canary;
    shape.with_origin(origin).with_settings(&group(name), settings)
}

/// Three stable nodes whose update to `v2` has just been declared.
fn updating((surge, unavailable): (u32, u32), canary: Option<u32>) -> World {
    let policy = policy(surge, unavailable);
    let mut world = World::new(web(1, 3, "v1", &policy), T0);
    world.settle().expect("the first nodes start");
    world.reshape(cautious(&web(2, 3, "v2", &policy), "web", canary));
    world
}

/// Lets `ms` milliseconds pass in small steps, in which every effect succeeds at once.
fn run(world: &mut World, ms: u64) {
    for _ in 0..ms / 250 {
        world.advance(Millis::new(250));
        loop {
            let plan = world.pass();
            if plan.is_empty() && plan.rollouts.is_empty() && plan.second_looks.is_empty() {
                break;
            }
            while !world.flights.is_empty() {
                world.deliver(0, Fate::Succeed);
            }
        }
    }
}

/// The number of first attempts that still serve.
fn old_nodes(world: &World) -> usize {
    let records = world.state.group(&group("web")).expect("the group").records();
    records.filter(|record| record.attempt.ordinal.get() == 1 && record.is_ready()).count()
}

fn crash(world: &mut World, slot: &str) {
    let record = of(&world.state, slot);
    let new = record.attempts().last().expect("an attempt");
    let workload = new.stage.workload().expect("a running node").clone();
    let (status, tail) = (ExitStatus::Code(1), Redacted::default());
    world.resources.get_mut(&new.attempt.uuid).expect("a lease").workload =
        WorkloadState::Exited { status: status.clone(), tail: tail.clone() };
    let fact =
        Fact::Exited { slot: new.slot.clone(), attempt: new.attempt, workload, status, tail };
    let _applied = world.state.fold(fact, world.now);
}

#[test]
fn only_the_first_node_is_waited_for() {
    for (budget, spared) in [((0, 1), 2), ((0, 3), 2), ((1, 0), 3), ((2, 2), 3)] {
        let mut world = updating(budget, None);
        run(&mut world, 5_000);
        assert_eq!(old_nodes(&world), spared, "{budget:?}");
        run(&mut world, 3_000);
        assert!(standing(&world.state, &world.shape).converged, "{budget:?}");
    }
}

#[test]
fn time_without_a_driver_is_no_trial() {
    for (budget, spared) in [((0, 1), 2), ((1, 0), 3)] {
        let mut world = updating(budget, None);
        run(&mut world, 2_000);
        world.advance(Millis::from_secs(20));
        let _resumed = world.state.fold(Fact::Resumed, world.now);

        run(&mut world, 4_500);
        assert_eq!(old_nodes(&world), spared, "{budget:?}");
        run(&mut world, 4_000);
        assert!(standing(&world.state, &world.shape).converged, "{budget:?}");
    }
}

#[test]
fn crash_of_a_ready_node_rolls_back_until_it_is_stable() {
    for (budget, spared) in [((0, 1), 2), ((1, 0), 3)] {
        let mut world = updating(budget, None);
        run(&mut world, 2_000);
        crash(&mut world, "web-0");
        run(&mut world, 3_000);
        assert_eq!((world.reverts, old_nodes(&world)), (1, spared), "{budget:?}");
        assert!(standing(&world.state, &world.shape).converged, "a rollback has no trial");
    }
}

#[test]
fn canary_pauses_once_and_is_still_watched() {
    for budget in [(0, 3), (3, 0)] {
        let mut world = updating(budget, Some(1));
        run(&mut world, 16_000);
        assert!(world.state.rollout(&group("web")).is_some_and(|update| update.paused));
        crash(&mut world, "web-0");
        run(&mut world, 2_000);
        assert_eq!((world.reverts, old_nodes(&world)), (0, 2), "the canary was stable");
        let _resumed = world.state.fold(Fact::Paused(group("web"), false), world.now);
        run(&mut world, 8_000);
        assert!(standing(&world.state, &world.shape).converged, "{budget:?}");

        let mut world = updating(budget, Some(1));
        run(&mut world, 7_000);
        crash(&mut world, "web-0");
        run(&mut world, 3_000);
        assert_eq!((world.reverts, old_nodes(&world)), (1, 2), "{budget:?}");
    }
}

#[test]
fn earlier_restart_of_the_slot_does_not_shorten_the_trial() {
    let policy = policy(0, 1);
    let mut world = World::new(web(1, 3, "v1", &policy), T0);
    world.settle().expect("the first nodes start");
    crash(&mut world, "web-0");
    world.settle().expect("the node is replaced");
    world.reshape(cautious(&web(2, 3, "v2", &policy), "web", None));
    run(&mut world, 5_000);
    assert_eq!(old_nodes(&world), 2);
}

#[test]
fn candidate_is_still_on_trial_when_the_host_of_its_old_node_is_lost() {
    let mut world = updating((1, 2), None);
    run(&mut world, 2_000);
    let records = world.state.group(&group("web")).expect("the group").records();
    let mut records: Vec<_> = records.map(|record| NodeRecord::clone(record)).collect();
    let outage = json!({ "since": world.now, "why": "no route" });
    records[0].outage = serde_json::from_value(outage).expect("an outage");
    world.state = ClusterState::restore(records, [], world.now);
    let plan = reconcile(&world.state, &world.shape, world.now);
    let changed: Vec<_> = plan.transitions.iter().map(|(slot, _)| slot.to_string()).collect();
    assert!(changed.iter().all(|slot| slot == "web-0"), "{plan:?}");
}
