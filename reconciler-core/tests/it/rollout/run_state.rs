//! An update in a group that is stopped or begins anew, and how long it keeps its way back (R172, R175, C10).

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

fn live(world: &mut World, seconds: usize) {
    run(world, seconds, |_, _| Fate::Succeed);
}

/// One node, so many seconds into an update that observes for thirty.
fn updating(surge: u32, seconds: usize) -> World {
    let mut policy: Policy = policy(surge, 1 - surge);
    policy.update.observation = Millis::from_secs(30);
    let mut world = World::new(web(1, 1, "v1", &policy), T0);
    live(&mut world, 20);
    world.reshape(web(2, 1, "v2", &policy));
    live(&mut world, seconds);
    world
}

fn ask(world: &mut World, power: fn(&DesiredRunState) -> DesiredRunState) {
    world.reshape(powered(&world.shape, "web", power));
}

fn pause(world: &mut World) {
    assert_eq!(world.state.fold(Fact::Paused(group("web"), true), world.now), Verdict::Applied);
}

/// Whether all is as wanted, and whether an update is open.
fn stands(world: &World) -> (bool, bool) {
    (standing(&world.state, &world.shape).converged, world.state.rollout(&group("web")).is_some())
}

/// R175, C10: a stop ends every workload and proves nothing: the revision is judged when it is started.
#[test]
fn a_stop_keeps_the_way_back() {
    for (surge, seconds) in [(0, 0), (0, 3), (1, 0), (1, 12)] {
        let mut world = updating(surge, seconds);
        ask(&mut world, |power| power.switched(true));
        live(&mut world, 20);
        assert!(!records(&world.state)[0].attempts().any(NodeRecord::may_run));
        live(&mut world, 400);
        assert_eq!((stands(&world), world.reverts), ((true, true), 0));
        ask(&mut world, |power| power.switched(false));
        run(&mut world, 30, |_, kind| refuse(kind == CommandKind::StartBootstrap));
        assert_eq!(world.reverts, 1, "{surge} {seconds}");
    }
}

/// R175: a revision that had come up needs no second proof.
#[test]
fn a_stop_ends_an_update_that_has_come_up() {
    let mut world = updating(0, 20);
    ask(&mut world, |power| power.switched(true));
    live(&mut world, 5);
    assert_eq!(stands(&world), (true, false));
}

/// R172: the last node is observed like those before it, and that is what the run is said to wait for.
#[test]
fn an_update_lasts_until_its_last_node_was_observed() {
    let mut world = updating(0, 30);
    assert_eq!(stands(&world), (false, true));
    let plan = reconcile(&world.state, &world.shape, world.now);
    let told = outlook(&world.state, &world.shape, &plan, world.now);
    assert_eq!((&told.outstanding[0].why, told.is_stuck()), (&Why::Rung(Rule::Observing), false));
    live(&mut world, 20);
    assert_eq!(stands(&world), (true, false));
}

/// R79: a node that begins anew and then gives way is stopped twice, under two names.
#[test]
fn a_step_that_comes_again_has_a_name_of_its_own() {
    let mut world = updating(1, 12);
    pause(&mut world);
    ask(&mut world, DesiredRunState::anew);
    let plan = plan_of(&world.state, &world.shape, Scope::All, world.now);
    let keys = plan.steps.iter().map(|step| step.key().to_string());
    let stops: Vec<_> = keys.filter(|key| key.starts_with("web-0.1.Cancel")).collect();
    assert_eq!(stops, ["web-0.1.CancelBootstrap", "web-0.1.CancelBootstrap+1"]);
    assert_eq!(StoredPlan::read(&plan.canonical(), plan.hash).expect("a plan").steps, plan.steps);
}

/// D10: an update and a restart that are asked for together take one node at a time between them.
#[test]
fn an_update_and_a_restart_share_the_node_that_may_be_missing() {
    let mut world = World::new(web(1, 3, "v1", &policy(0, 1)), T0);
    live(&mut world, 20);
    world.reshape(powered(&web(2, 3, "v2", &policy(0, 1)), "web", DesiredRunState::anew));
    for _ in 0..60 {
        live(&mut world, 1);
        assert!(standing(&world.state, &world.shape).ready >= 2);
    }
    assert_eq!(stands(&world), (true, false));
}

/// R169: an old node serves until its candidate takes over, and begins anew only once its update stands.
#[test]
fn what_an_update_replaces_does_not_begin_anew() {
    for paused in [false, true] {
        let mut world = World::new(web(1, 3, "v1", &policy(1, 0)), T0);
        live(&mut world, 20);
        world.reshape(powered(&web(2, 3, "v2", &policy(1, 0)), "web", DesiredRunState::anew));
        for _ in 0..if paused { 5 } else { 60 } {
            live(&mut world, 1);
            assert_eq!(standing(&world.state, &world.shape).ready, 3);
        }
        if paused {
            pause(&mut world);
            live(&mut world, 60);
        }
        assert!(records(&world.state).iter().all(|it| it.is_ready() && it.round == 1));
        assert_eq!(stands(&world), (!paused, paused));
    }
}

/// R172: what is gone back to has served before, and is not waited for once it is ready.
#[test]
fn a_way_back_ends_without_an_observation() {
    let mut world = updating(0, 20);
    let policy = world.shape.group(&group("web")).expect("a group").policy.clone();
    world.reshape(web(3, 1, "v1", &policy));
    live(&mut world, 20);
    assert_eq!(stands(&world), (true, false));
}

/// R51: without an observation time, ready is converged at once.
#[test]
fn what_is_not_observed_is_not_on_trial() {
    let mut world = World::new(web(1, 2, "v1", &policy(0, 1)), T0);
    live(&mut world, 20);
    world.reshape(web(2, 2, "v2", &policy(0, 1)));
    for _ in 0..30 {
        live(&mut world, 1);
        assert!(!world.state.is_on_trial(&group("web")));
    }
}
