//! Updates of groups that are stopped or restarted, and how long the rollback target is kept.

use reconciler_core::{
    desired::{DesiredRunState, Policy},
    effect::CommandKind,
    fold::{Fact, Verdict},
    observed::NodeRecord,
    plan::{Scope, StoredPlan},
    reconcile::{Rule, Why, outlook, reconcile, standing},
    time::Millis,
};

use super::{
    budget::{policy, web},
    outcomes::{refuse, run},
};
use crate::{
    plan::steps::plan_of,
    properties::invariants::records,
    support::{
        builders::{T0, group, powered},
        world::{Fate, World},
    },
};

fn run_for(world: &mut World, seconds: usize) {
    run(world, seconds, |_, _| Fate::Succeed);
}

/// One node, `seconds` into an update with an observation period of 30 s.
fn updating(surge: u32, seconds: usize) -> World {
    let mut policy: Policy = policy(surge, 1 - surge);
    policy.update.observation = Millis::from_secs(30);
    let mut world = World::new(web(1, 1, "v1", &policy), T0);
    run_for(&mut world, 20);
    world.reshape(web(2, 1, "v2", &policy));
    run_for(&mut world, seconds);
    world
}

fn request(world: &mut World, power: fn(&DesiredRunState) -> DesiredRunState) {
    world.reshape(powered(&world.shape, "web", power));
}

fn pause(world: &mut World) {
    assert_eq!(world.state.fold(Fact::Paused(group("web"), true), world.now), Verdict::Applied);
}

/// Whether the run has converged, and whether an update is open.
fn progress(world: &World) -> (bool, bool) {
    (standing(&world.state, &world.shape).converged, world.state.rollout(&group("web")).is_some())
}

/// A stop proves nothing about the new revision. It is judged after the next start.
#[test]
fn stop_keeps_the_rollback_target() {
    for (surge, seconds) in [(0, 0), (0, 3), (1, 0), (1, 12)] {
        let mut world = updating(surge, seconds);
        request(&mut world, |power| power.switched(true));
        run_for(&mut world, 20);
        assert!(!records(&world.state)[0].attempts().any(NodeRecord::may_run));
        run_for(&mut world, 400);
        assert_eq!((progress(&world), world.reverts), ((true, true), 0));
        request(&mut world, |power| power.switched(false));
        run(&mut world, 30, |_, kind| refuse(kind == CommandKind::StartBootstrap));
        assert_eq!(world.reverts, 1, "{surge} {seconds}");
    }
}

#[test]
fn stop_ends_an_update_whose_revision_has_come_up() {
    let mut world = updating(0, 20);
    request(&mut world, |power| power.switched(true));
    run_for(&mut world, 5);
    assert_eq!(progress(&world), (true, false));
}

#[test]
fn update_lasts_until_its_last_node_is_observed() {
    let mut world = updating(0, 30);
    assert_eq!(progress(&world), (false, true));
    let plan = reconcile(&world.state, &world.shape, world.now);
    let seen = outlook(&world.state, &world.shape, &plan, world.now);
    assert_eq!((&seen.outstanding[0].why, seen.is_stuck()), (&Why::Rung(Rule::Observing), false));
    run_for(&mut world, 20);
    assert_eq!(progress(&world), (true, false));
}

/// A node that is restarted and then replaced is stopped twice.
#[test]
fn repeated_step_has_a_distinct_key() {
    let mut world = updating(1, 12);
    pause(&mut world);
    request(&mut world, DesiredRunState::restarted);
    let plan = plan_of(&world.state, &world.shape, Scope::All, world.now);
    let keys = plan.steps.iter().map(|step| step.key().to_string());
    let stops: Vec<_> = keys.filter(|key| key.starts_with("web-0.1.Cancel")).collect();
    assert_eq!(stops, ["web-0.1.CancelBootstrap", "web-0.1.CancelBootstrap+1"]);
    assert_eq!(StoredPlan::read(&plan.canonical(), plan.hash).expect("a plan").steps, plan.steps);
}

#[test]
fn update_and_restart_share_the_unavailability_budget() {
    let mut world = World::new(web(1, 3, "v1", &policy(0, 1)), T0);
    run_for(&mut world, 20);
    world.reshape(powered(&web(2, 3, "v2", &policy(0, 1)), "web", DesiredRunState::restarted));
    for _ in 0..60 {
        run_for(&mut world, 1);
        assert!(standing(&world.state, &world.shape).ready >= 2);
    }
    assert_eq!(progress(&world), (true, false));
}

#[test]
fn node_awaiting_replacement_restarts_only_if_the_update_is_frozen() {
    for paused in [false, true] {
        let mut world = World::new(web(1, 3, "v1", &policy(1, 0)), T0);
        run_for(&mut world, 20);
        world.reshape(powered(&web(2, 3, "v2", &policy(1, 0)), "web", DesiredRunState::restarted));
        for _ in 0..if paused { 5 } else { 60 } {
            run_for(&mut world, 1);
            assert_eq!(standing(&world.state, &world.shape).ready, 3);
        }
        if paused {
            pause(&mut world);
            run_for(&mut world, 60);
        }
        assert!(records(&world.state).iter().all(|it| it.is_ready() && it.round == 1));
        assert_eq!(progress(&world), (!paused, paused));
    }
}

#[test]
fn rollback_skips_the_observation_period() {
    let mut world = updating(0, 20);
    let policy = world.shape.group(&group("web")).expect("a group").policy.clone();
    world.reshape(web(3, 1, "v1", &policy));
    run_for(&mut world, 20);
    assert_eq!(progress(&world), (true, false));
}

#[test]
fn without_an_observation_period_ready_means_converged() {
    let mut world = World::new(web(1, 2, "v1", &policy(0, 1)), T0);
    run_for(&mut world, 20);
    world.reshape(web(2, 2, "v2", &policy(0, 1)));
    for _ in 0..30 {
        run_for(&mut world, 1);
        assert!(!world.state.is_on_trial(&group("web")));
    }
}
