//! Whole updates in a simulated world: progress, failure, holds, pauses and rollbacks.
//!
//! See `budget` for the choice of nodes to replace.

use proptest::{prelude::*, test_runner::Config};
use reconciler_core::{
    desired::{ClusterShape, DesiredRunState, GateCondition, OnFailure, Policy, RunNodeGroupSpec},
    effect::{ActionKind, CommandKind, FailureClass},
    fold::{Fact, Verdict},
    hold::HoldCode,
    id::Generation,
    plan::{ChangeKind, Scope},
    reconcile::{RolloutChange, Rule, reconcile, standing},
    time::Millis,
};

use super::{
    budget::{policy, rule, web, with},
    liveness::{serves, strategies, up},
};
use crate::{
    plan::steps::plan_of,
    support::{
        builders::{RUN, T0, group, node_spec, powered, slot},
        trace::updates,
        world::{Fate, World},
    },
};

#[test]
fn failed_candidate_is_retried_without_leaking_leases() {
    let policy = policy(1, 0);
    let mut world = World::new(web(1, 1, "v1", &policy), T0);
    run(&mut world, 20, |_, _| Fate::Succeed);
    world.reshape(web(2, 1, "v2", &policy));
    run(&mut world, 12, |ordinal, kind| {
        refuse(ordinal == 2 && kind == CommandKind::StartBootstrap)
    });
    let record = world.state.record(&slot("web-0")).expect("a record").clone();
    assert!(record.is_ready() && record.attempt.ordinal.get() == 1, "{record:?}");
    run(&mut world, 30, |_, _| Fate::Succeed);
    let record = world.state.record(&slot("web-0")).expect("a record").clone();
    assert_eq!((record.attempt.ordinal.get(), record.second.is_none()), (3, true));
    assert_eq!(world.resources.len(), 1);
}

/// Runs `rounds` rounds of one second each. `fate` decides the result of each effect.
pub(crate) fn run(world: &mut World, rounds: usize, fate: impl Fn(u64, ActionKind) -> Fate) {
    for _ in 0..rounds {
        let _plan = world.pass();
        while let Some(flight) = world.flights.first() {
            let fate = fate(flight.attempt.ordinal.get(), flight.action.kind());
            world.deliver(0, fate);
        }
        world.advance(Millis::from_secs(1));
    }
}

pub(crate) fn refuse(refused: bool) -> Fate {
    if refused { Fate::Refuse(FailureClass::Workload) } else { Fate::Succeed }
}

fn begun(world: &World) -> Option<(bool, bool, u32)> {
    let rollout = world.state.rollout(&group("web"))?;
    Some((rollout.prior.is_some(), rollout.reverts, rollout.done))
}

#[test]
fn update_is_tracked_from_start_to_finish() {
    let policy = policy(0, 1);
    let mut world = World::new(web(1, 2, "v1", &policy), T0);
    run(&mut world, 20, |_, _| Fate::Succeed);
    assert_eq!(begun(&world), None, "the initial creation is not an update");
    world.reshape(web(2, 2, "v2", &policy));
    run(&mut world, 1, |_, _| Fate::Succeed);
    assert_eq!(begun(&world), Some((true, false, 0)));
    run(&mut world, 12, |_, _| Fate::Succeed);
    assert_eq!(begun(&world), Some((true, false, 1)));
    run(&mut world, 30, |_, _| Fate::Succeed);
    assert_eq!(begun(&world), None);
    assert!(standing(&world.state, &world.shape).converged);
}

#[test]
fn failed_update_rolls_back_within_its_budget() {
    for (surge, unavailable) in [(0, 1), (1, 0)] {
        let policy = policy(surge, unavailable);
        let mut world = World::new(web(1, 3, "v1", &policy), T0);
        run(&mut world, 20, |_, _| Fate::Succeed);
        let first = world.shape.group(&group("web")).expect("a group").revision;
        world.reshape(web(2, 3, "v2", &policy));
        for _ in 0..400 {
            run(&mut world, 1, |n, kind| {
                refuse((2..8).contains(&n) && kind == CommandKind::StartBootstrap)
            });
            let ready = world.state.group(&group("web")).expect("a group").ready();
            assert!(ready + unavailable >= 3, "{ready} ready");
        }
        assert_eq!(world.reverts, 1);
        assert_eq!(world.shape.group(&group("web")).expect("a group").revision, first);
        assert!(
            standing(&world.state, &world.shape).converged,
            "{:?}",
            world.state.rollout(&group("web"))
        );
        assert_eq!(begun(&world), None);
    }
}

#[test]
fn failed_rollback_holds_the_group() {
    let policy = with(|update| update.progress_deadline = Millis::from_secs(60));
    let mut world = World::new(web(1, 2, "v1", &policy), T0);
    run(&mut world, 20, |_, _| Fate::Succeed);
    world.reshape(web(2, 2, "v2", &policy));
    // From now on every start fails, at any revision.
    run(&mut world, 300, |n, kind| refuse(n > 1 && kind == CommandKind::StartBootstrap));
    assert_eq!(world.reverts, 1);
    let hold = world.state.group(&group("web")).and_then(|g| g.hold().cloned()).expect("a hold");
    assert_eq!(hold.code, HoldCode::RestoredHealthFailed);
    assert!(hold.text.to_string().contains("it was already a rollback"), "{}", hold.text);
    // A teardown is planned in full although the group is held.
    let down = plan_of(&world.state, &world.shape.emptied(), Scope::All, world.now);
    assert!(down.changes.iter().all(|change| change.kind == ChangeKind::Destroy), "{down:?}");
    // A newer shape lifts the hold, because the stalled revision is no longer desired.
    world.reshape(web(9, 2, "v3", &policy));
    run(&mut world, 60, |_, _| Fate::Succeed);
    assert!(standing(&world.state, &world.shape).converged);
}

/// A release restarts the deadline.
#[test]
fn failure_policy_can_hold_instead_of_rolling_back() {
    let policy = with(|update| {
        update.on_failure = OnFailure::Hold;
        update.progress_deadline = Millis::from_secs(60);
    });
    let mut world = World::new(web(1, 2, "v1", &policy), T0);
    run(&mut world, 20, |_, _| Fate::Succeed);
    world.reshape(web(2, 2, "v2", &policy));
    run(&mut world, 100, |n, kind| refuse(n > 1 && kind == CommandKind::StartBootstrap));
    let held = |world: &World| {
        let hold = world.state.group(&group("web")).and_then(|g| g.hold().cloned());
        hold.map(|hold| hold.code)
    };
    assert_eq!((held(&world), world.reverts), (Some(HoldCode::UpdateStalled), 0));
    let sent = world.log.len();
    run(&mut world, 20, |_, _| Fate::Succeed);
    assert_eq!(world.log.len(), sent, "a held update takes no step");
    assert_eq!(world.state.fold(Fact::ReleasedGroup(group("web")), world.now), Verdict::Applied);
    assert_eq!(world.state.fold(Fact::ReleasedSlot(slot("web-0")), world.now), Verdict::Applied);
    run(&mut world, 60, |_, _| Fate::Succeed);
    assert_eq!(held(&world), None);
    assert!(standing(&world.state, &world.shape).converged);
}

#[test]
fn paused_update_replaces_nothing_and_does_not_time_out() {
    let policy = policy(0, 1);
    let mut world = World::new(web(1, 3, "v1", &policy), T0);
    run(&mut world, 20, |_, _| Fate::Succeed);
    world.reshape(web(2, 3, "v2", &policy));
    run(&mut world, 14, |_, _| Fate::Succeed);
    let paused = |world: &mut World, paused| {
        assert_eq!(
            world.state.fold(Fact::Paused(group("web"), paused), world.now),
            Verdict::Applied
        );
    };
    paused(&mut world, true);
    run(&mut world, 500, |_, _| Fate::Succeed);
    let plan = reconcile(&world.state, &world.shape, world.now);
    assert_eq!((rule(&plan, "web-2"), plan.is_empty()), (Rule::UpdatePaused, true));
    let ready = world.state.group(&group("web")).map(|g| g.ready());
    assert_eq!((ready, world.reverts), (Some(3), 0));
    paused(&mut world, false);
    run(&mut world, 60, |_, _| Fate::Succeed);
    assert!(standing(&world.state, &world.shape).converged);
}

#[test]
fn rollback_target_skips_a_half_finished_revision() {
    let policy = policy(0, 1);
    let mut world = World::new(web(1, 3, "v1", &policy), T0);
    run(&mut world, 20, |_, _| Fate::Succeed);
    let first = world.shape.group(&group("web")).expect("a group").revision;
    world.reshape(web(2, 3, "v2", &policy));
    run(&mut world, 6, |_, _| Fate::Succeed);
    world.reshape(web(3, 3, "v3", &policy));
    run(&mut world, 1, |_, _| Fate::Succeed);
    let rollout = world.state.rollout(&group("web")).expect("an update").clone();
    assert_eq!(rollout.prior.map(|prior| prior.revision), Some(first));
    // Declaring the old revision by hand also counts as a rollback.
    world.reshape(web(4, 3, "v1", &policy));
    let plan = reconcile(&world.state, &world.shape, world.now);
    let reverts = |(_, change): &(_, RolloutChange)| {
        matches!(change, RolloutChange::Begin { reverts: true, .. })
    };
    assert!(plan.rollouts.iter().any(reverts), "{:?}", plan.rollouts);
}

proptest! {
    #![proptest_config(Config { cases: 32, failure_persistence: None, ..Config::default() })]

    /// This holds in a fault-free world for any completion order and any shapes declared meanwhile.
    #[test]
    fn update_stays_within_its_budget(
        count in 1_u32..7,
        nth in 0_usize..5,
        images in prop::collection::vec(0_usize..3, 1..4),
        order in prop::collection::vec(0_usize..8, 20..200),
    ) {
        let policy = Policy { update: updates(nth), ..Policy::default() };
        let mut world = World::new(web(1, count, "v9", &policy), T0);
        run(&mut world, 12, |_, _| Fate::Succeed);
        let (least, most) = (
            count - policy.update.unavailable(count),
            count + policy.update.surge(count),
        );
        let every = order.len() / images.len();
        for (at, pick) in order.iter().enumerate() {
            if at % every.max(1) == 0
                && let Some(image) = images.get(at / every.max(1))
            {
                let generation = world.shape.generation.next().get();
                world.reshape(web(generation, count, ["v1", "v2", "v3"][*image], &policy));
            }
            let _plan = world.pass();
            world.deliver(*pick, Fate::Succeed);
            world.advance(Millis::from_secs(1));
            let seen = world.state.group(&group("web")).expect("a group");
            prop_assert!(seen.ready() >= least, "{} ready of at least {}", seen.ready(), least);
            prop_assert!(seen.owning() <= most, "{} owned of at most {}", seen.owning(), most);
            prop_assert!(world.resources.len() <= most as usize);
        }
        for _ in 0..600 {
            if standing(&world.state, &world.shape).converged {
                break;
            }
            run(&mut world, 1, |_, _| Fate::Succeed);
        }
        prop_assert!(standing(&world.state, &world.shape).converged);
        prop_assert_eq!(world.reverts, 0);
    }
}

/// A `web` group with surge that depends on a running or stopped `db`.
fn behind(generation: u64, image: &str, off: bool) -> ClusterShape {
    let after = [(group("db"), GateCondition::Ready)].into();
    let web = Policy { after, ..policy(1, 0) };
    let groups = [
        RunNodeGroupSpec::new(group("db"), 1, node_spec("v1"), Policy::default()),
        RunNodeGroupSpec::new(group("web"), 2, node_spec(image), web),
    ];
    let name = "demo".parse().expect("a run name");
    let shape = ClusterShape::new(name, RUN, Generation::new(generation), groups);
    powered(&shape.expect("a shape"), "db", |power| power.switched(off))
}

#[test]
fn gated_candidate_continues_when_the_gate_opens() {
    let mut world = World::new(behind(1, "v1", false), T0);
    run(&mut world, 40, |_, _| Fate::Succeed);
    world.reshape(behind(3, "v1", true));
    run(&mut world, 20, |_, _| Fate::Succeed);
    world.reshape(behind(5, "v2", true));
    run(&mut world, 20, |_, _| Fate::Succeed);
    assert!(!standing(&world.state, &world.shape).converged, "the gate is closed");
    let open = powered(&world.shape, "db", |power: &DesiredRunState| power.switched(false));
    world.reshape(open);
    run(&mut world, 120, |_, _| Fate::Succeed);
    assert!(
        standing(&world.state, &world.shape).converged,
        "{:?}",
        world.state.rollout(&group("web"))
    );
}

#[test]
fn stopped_revision_is_a_rollback_target_only_if_it_served() {
    for (strategy, settle) in
        strategies().iter().flat_map(|strategy| [(strategy, 1), (strategy, 50)])
    {
        let strategy = Policy { settle: Millis::from_secs(settle), ..strategy.clone() };
        let mut world = World::new(web(1, 2, "v1", &strategy), T0);
        run(&mut world, 30, |_, _| Fate::Succeed);
        world.reshape(powered(&world.shape, "web", |power| power.switched(true)));
        run(&mut world, 5, |_, _| Fate::Succeed);
        world.restart();
        world.reshape(web(3, 2, "v2", &strategy));
        for _ in 0..150 {
            let bad = world.reverts == 0;
            run(&mut world, 1, |_, kind| refuse(bad && kind == CommandKind::StartBootstrap));
        }
        assert_eq!((world.reverts == 1, serves(&world, "v1")), (settle == 1, settle == 1));
    }
}

/// A pause does not carry over to another revision.
#[test]
fn plan_says_when_it_ends_a_pause() {
    let of = |image| web(2, 2, image, &policy(0, 1));
    let mut world = up(&policy(0, 1));
    world.reshape(of("v2"));
    run(&mut world, 12, |_, _| Fate::Succeed);
    assert_eq!(world.state.fold(Fact::Paused(group("web"), true), world.now), Verdict::Applied);
    for (image, ends) in [("v1", true), ("v2", false), ("v3", true)] {
        let changes = plan_of(&world.state, &of(image), Scope::All, world.now).changes;
        assert_eq!(changes.iter().any(|one| one.why.contains("ends the pause")), ends, "{image}");
    }
}
