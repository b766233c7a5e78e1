//! Properties of whole random traces.
//!
//! `invariants` has the checks that run in each single pass.

use proptest::{prelude::*, test_runner::Config};
use reconciler_core::{
    desired::RunNodeGroupSpec,
    effect::{CommandKind, FailureClass},
    plan::{Scope, StoredPlan},
    time::Millis,
};

use super::invariants::{decide_the_same, journaled, records};
use crate::{
    plan::steps::plan_of,
    support::{
        builders::{T0, shape, slot},
        trace::{Input, RunRequest, apply, begin, input},
        world::{Fate, World},
    },
};

/// Runs `cases` cases, unless `PROPTEST_CASES` is set.
pub(crate) fn config(cases: u32) -> Config {
    let asked = std::env::var_os("PROPTEST_CASES").map(|_| Config::default().cases);
    Config { cases: asked.unwrap_or(cases), failure_persistence: None, ..Config::default() }
}

fn run(inputs: &[Input]) -> World {
    let mut world = begin();
    for input in inputs {
        apply(&mut world, input);
    }
    world
}

/// Per group, the number of attempts that own resources, and count plus surge.
fn owning(world: &World) -> Vec<(String, u32, u32)> {
    let groups = world.state.groups();
    groups
        .map(|(name, group)| {
            let most = |g: &RunNodeGroupSpec| g.count + g.policy.update.surge(g.count);
            let most = world.shape.group(name).map_or(0, |spec| most(spec));
            (name.to_string(), group.owning(), most)
        })
        .collect()
}

proptest! {
    #![proptest_config(config(64))]

    /// It takes at most 64 rounds, and nothing is left to do afterwards.
    #[test]
    fn world_converges_once_faults_stop(inputs in prop::collection::vec(input(), 0..80)) {
        let mut world = run(&inputs);
        // Dependents of a stopped group would wait forever, so start it.
        apply(&mut world, &Input::SetRunState(0, RunRequest::On));
        let rounds = world.settle();
        prop_assert!(rounds.is_some(), "{:#?}", records(&world.state));
        prop_assert!(world.pass().is_empty(), "a forced pass of a converged fleet is empty");
        let known: Vec<_> = records(&world.state).iter().map(|r| r.slot.clone()).collect();
        let wanted: Vec<_> = world.shape.expand().into_iter().map(|spec| spec.slot).collect();
        prop_assert_eq!(known, wanted);
        // A node that was stopped from the start never got a lease.
        let leased = records(&world.state).iter().filter(|r| r.stage.lease().is_some()).count();
        let stopped = |name| world.shape.group(name).is_some_and(|spec| spec.count_on() == 0);
        prop_assert!(world.state.rollouts().all(|(name, _)| stopped(name)), "only a stopped group may have an unfinished update");
        prop_assert_eq!(world.resources.len(), leased, "nothing leaks");
    }

    #[test]
    fn every_state_has_a_plan_that_round_trips(
        inputs in prop::collection::vec((input(), 0_usize..6), 0..30),
    ) {
        let mut world = begin();
        for (input, seconds) in &inputs {
            crate::rollout::outcomes::run(&mut world, *seconds, |_, _| Fate::Succeed);
            apply(&mut world, input);
        }
        let plan = plan_of(&world.state, &world.shape, Scope::All, world.now);
        let read = StoredPlan::read(&plan.canonical(), plan.hash).map(|read| read.steps);
        prop_assert_eq!(read, Ok(plan.steps));
    }

    #[test]
    fn trace_is_deterministic(inputs in prop::collection::vec(input(), 0..60)) {
        let (one, other) = (run(&inputs), run(&inputs));
        prop_assert_eq!(records(&one.state), records(&other.state));
        prop_assert_eq!(one.log, other.log);
    }

    #[test]
    fn owned_resources_stay_within_count_plus_surge(
        inputs in prop::collection::vec(input(), 0..80),
    ) {
        let mut world = begin();
        for input in &inputs {
            let before = owning(&world);
            apply(&mut world, input);
            for (name, owns, count) in owning(&world) {
                let had = before.iter().find(|(n, ..)| *n == name).map_or(0, |(_, owns, _)| *owns);
                prop_assert!(owns <= had.max(count), "{} owns {} of {}", name, owns, count);
            }
        }
    }

    #[test]
    fn journaled_state_decides_the_same(inputs in prop::collection::vec(input(), 0..60)) {
        let world = run(&inputs);
        let orphans = world.state.groups().any(|(_, group)| group.orphans().next().is_some());
        let paused = world.state.providers().values().any(|p| p.paused_until.is_some());
        let restored = journaled(&world.state, world.seen);
        if !orphans && !paused {
            decide_the_same(&world.state, &restored, &world.shape, world.now);
        }
    }

    #[test]
    fn order_of_results_does_not_affect_the_outcome(
        last_first in any::<bool>(), count in 1_u32..6,
    ) {
        let mut ends = Vec::new();
        for backwards in [last_first, false] {
            let mut world = World::new(shape(&[("web", count)]), T0);
            for _ in 0..40 {
                let _plan = world.pass();
                while !world.flights.is_empty() {
                    let at = if backwards { world.flights.len() - 1 } else { 0 };
                    world.deliver(at, Fate::Succeed);
                }
                world.advance(Millis::from_secs(5));
            }
            ends.push(records(&world.state));
        }
        prop_assert_eq!(&ends[0], &ends[1]);
    }
}

#[test]
fn failing_node_delays_no_other() {
    let mut world = World::new(shape(&[("web", 5)]), T0);
    for _ in 0..200 {
        let _plan = world.pass();
        while let Some(flight) = world.flights.first() {
            let bad =
                flight.slot == slot("web-2") && flight.action.kind() == CommandKind::StartBootstrap;
            let fate = if bad { Fate::Refuse(FailureClass::Workload) } else { Fate::Succeed };
            world.deliver(0, fate);
        }
        world.advance(Millis::from_secs(1));
    }
    let ready: Vec<_> = records(&world.state)
        .iter()
        .filter(|record| record.is_ready())
        .map(|record| record.slot.to_string())
        .collect();
    assert_eq!(ready, ["web-0", "web-1", "web-3", "web-4"]);
}

#[test]
fn second_pass_does_not_repeat_an_effect() {
    let mut world = World::new(shape(&[("web", 3)]), T0);
    for _ in 0..20 {
        let _first = world.pass();
        let sent = world.log.len();
        let again = reconciler_core::reconcile::reconcile(&world.state, &world.shape, world.now);
        let in_flight: Vec<_> = world.flights.iter().map(|flight| flight.slot.clone()).collect();
        assert!(again.per_node.iter().all(|(slot, _)| !in_flight.contains(slot)));
        assert_eq!(world.log.len(), sent);
        world.deliver(0, Fate::Succeed);
        world.advance(Millis::from_secs(1));
    }
}

#[test]
fn dropping_a_group_removes_only_its_nodes() {
    let mut world = World::new(shape(&[("db", 2), ("web", 3)]), T0);
    assert!(world.settle().is_some());
    world.reshape(shape(&[("db", 2)]));
    assert!(world.settle().is_some());
    let left: Vec<_> = records(&world.state).iter().map(|r| r.slot.to_string()).collect();
    assert_eq!(left, ["db-0", "db-1"]);
    assert!(world.resources.values().all(|resource| resource.slot.group.as_str() == "db"));
}

#[test]
fn intermediate_shapes_are_skipped() {
    let mut world = World::new(shape(&[("web", 1)]), T0);
    assert!(world.settle().is_some());
    world.reshape(shape(&[("batch", 2), ("web", 1)]));
    world.reshape(shape(&[("web", 2)]));
    assert!(world.settle().is_some());
    assert!(world.log.iter().all(|(slot, ..)| slot.group.as_str() == "web"));
}

#[test]
fn update_without_a_rollback_target_ends_in_a_promotion() {
    let (pass, off) = (Input::Pass(usize::MAX), Input::SetRunState(0, RunRequest::Off));
    let ends = |at| Input::Deliver(at, Fate::Succeed);
    let begun = [Input::Shape(0, 3, true, 0), off.clone(), off, pass.clone(), pass.clone()];
    let leased = [ends(1), ends(0), pass, Input::Shape(0, 0, false, 0)];
    let changed = [Input::Shape(1, 1, false, 1), Input::SetRunState(0, RunRequest::On)];
    assert!(run(&[&begun[..], &leased, &changed].concat()).settle().is_some());
}

#[test]
fn job_that_was_refused_for_capacity_waits_as_in_the_model() {
    let pass = || Input::Pass(usize::MAX);
    let world = run(&[
        Input::Shape(0, 0, true, 0),
        pass(),
        pass(),
        Input::Deliver(0, Fate::Refuse(FailureClass::Capacity)),
        Input::SetRunState(0, RunRequest::Off),
        pass(),
        pass(),
        pass(),
    ]);
    decide_the_same(&world.state, &journaled(&world.state, world.seen), &world.shape, world.now);
}
