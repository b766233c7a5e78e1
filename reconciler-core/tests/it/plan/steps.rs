//! The steps and blocked slots of a plan. A fault-free run executes exactly the planned steps.
//!
//! See `hash` for how a plan is bound to its inputs.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use reconciler_core::{
    desired::{ClusterShape, Policy},
    effect::CommandKind,
    fold::Fact,
    hold::HoldCode,
    id::{Fence, PlanSerial},
    observed::{AttemptSide, ClusterState, NodeStage},
    plan::{ChangeKind, LifecyclePlan, PlanInput, Scope, StepKey, project},
    reconcile::Rule,
    time::{Millis, Timestamp},
};

use crate::support::{
    builders::{
        T0, at, command_of, definite, dispatch, fleet, in_stage, reported, shape, shape_with, slot,
        state,
    },
    trace::{hooks, updates},
    world::{Fate, World},
};

/// A plan for `scope` from `observed` to `target`.
pub(crate) fn plan_of(
    observed: &ClusterState,
    target: &ClusterShape,
    scope: Scope<'_>,
    now: Timestamp,
) -> LifecyclePlan {
    let input = PlanInput {
        base: target,
        target,
        capabilities: &BTreeMap::new(),
        fence: Fence::new(3),
        serial: PlanSerial::new(0),
        parallelism: 4,
    };
    project(observed, &input, scope, now).expect("a plan that settles")
}

fn plan(observed: &ClusterState, target: &ClusterShape) -> LifecyclePlan {
    plan_of(observed, target, Scope::All, T0)
}

fn actions(plan: &LifecyclePlan) -> Vec<(String, u64, CommandKind)> {
    let one = |step: &reconciler_core::plan::PlanStep| {
        (step.slot.to_string(), step.attempt.ordinal.get(), command_of(step.action))
    };
    plan.steps.iter().map(one).collect()
}

fn settled(shape: &ClusterShape) -> World {
    let mut world = World::new(shape.clone(), T0);
    assert!(world.settle().is_some());
    world
}

const UP: [CommandKind; 4] = [
    CommandKind::CreateLease,
    CommandKind::LookupEndpoint,
    CommandKind::StartBootstrap,
    CommandKind::BootstrapConvergenceObserved,
];
const DOWN: [CommandKind; 2] = [CommandKind::CancelBootstrap, CommandKind::DestroyLease];

fn steps(slot: &str, attempt: u64, kinds: &[CommandKind]) -> Vec<(String, u64, CommandKind)> {
    kinds.iter().map(|kind| (slot.to_owned(), attempt, *kind)).collect()
}

#[test]
fn create_has_four_steps_in_order() {
    let plan = plan(&state([]), &shape(&[("web", 1)]));
    assert_eq!(actions(&plan), steps("web-0", 1, &UP));
    for (step, before) in plan.steps[1..].iter().zip(&plan.steps) {
        assert_eq!(*step.after, [before.key()]);
    }
    assert!(plan.steps[0].after.is_empty());
    assert_eq!(plan.changes[0].kind, ChangeKind::Create);
    assert_eq!(plan.counts.len(), 1);
}

#[test]
fn replacement_destroys_before_it_creates() {
    let world = settled(&shape(&[("web", 1)]));
    let plan = plan(&world.state, &shape_with(2, &[("web", 1, "v2")], &Policy::default()));
    let want = [steps("web-0", 1, &DOWN), steps("web-0", 2, &UP)].concat();
    assert_eq!(actions(&plan), want);
    assert_eq!((plan.changes[0].kind, plan.changes[0].ready), (ChangeKind::Replace, true));
}

#[test]
fn surge_replacement_creates_before_it_destroys() {
    let policy = crate::rollout::budget::policy(1, 0);
    let world = settled(&shape_with(1, &[("web", 1, "v1")], &policy));
    let plan = plan(&world.state, &shape_with(2, &[("web", 1, "v2")], &policy));
    let want = [steps("web-0", 2, &UP), steps("web-0", 1, &DOWN)].concat();
    assert_eq!(actions(&plan), want);
    assert!(plan.blocked.is_empty(), "{:?}", plan.blocked);
}

#[test]
fn scaling_touches_only_the_affected_slots() {
    let world = settled(&shape(&[("db", 1), ("web", 2)]));
    let up = plan(&world.state, &shape(&[("db", 1), ("web", 3)]));
    assert_eq!(actions(&up), steps("web-2", 1, &UP));
    let down = plan(&world.state, &shape(&[("db", 1), ("web", 1)]));
    assert_eq!(actions(&down), steps("web-1", 1, &DOWN));
    assert_eq!(down.changes[0].kind, ChangeKind::Destroy);
    let dropped = plan(&world.state, &shape(&[("web", 2)]));
    assert_eq!(actions(&dropped), steps("db-0", 1, &DOWN));
}

#[test]
fn converged_fleet_has_an_empty_plan() {
    let shape = shape(&[("db", 1), ("web", 3)]);
    let world = settled(&shape);
    assert!(plan(&world.state, &shape).is_empty());
    assert!(!plan(&state([]), &shape).is_empty());
}

#[test]
fn blocked_slots_are_listed_with_reasons() {
    let state = fleet(
        "web-0 #1 v1 destroyed hold=restart.crash-loop hold.text=\"five failures\"\n\
         web-1 #1 v1 lease-requested ambiguous=CreateLease ambiguous.look=+500\n\
         web-2 #1 v1 lease-requested pending=CreateLease pending.step=1 pending.until=+120000\n\
         web-3 #1 v1 dormant\n",
    );
    let plan = plan(&state, &shape(&[("web", 4)]));
    let blocked: Vec<_> = plan.blocked.iter().map(|(slot, r)| (slot.clone(), &r.rung)).collect();
    assert_eq!(blocked.len(), 2);
    assert!(matches!(&blocked[0], (s, Rule::Held(HoldCode::CrashLoop, _)) if *s == slot("web-0")));
    assert_eq!(blocked[1], (slot("web-1"), &Rule::Ambiguous(CommandKind::CreateLease.into())));
    assert_eq!(
        actions(&plan),
        steps("web-2", 1, &UP[1..]),
        "a pending effect is assumed to succeed"
    );
}

#[test]
fn plan_continues_past_a_backoff() {
    let state = fleet(
        "web-0 #1 v1 destroyed failures=1 delays=1 not-before=+50000\n\
         web-1 #1 v1 dormant\n",
    );
    let slots = BTreeSet::from([slot("web-0")]);
    for scope in [Scope::All, Scope::Slots(&slots)] {
        let plan = plan_of(&state, &shape(&[("web", 2)]), scope, T0);
        assert_eq!(actions(&plan), steps("web-0", 2, &UP));
    }
}

#[test]
fn provider_pause_does_not_shorten_a_plan() {
    let shape = shape(&[("web", 1)]);
    let mut paused = state([in_stage(&shape, "web-0", NodeStage::New)]);
    let limit =
        reconciler_core::effect::FailureClass::RateLimited { retry_after: Millis::from_secs(30) };
    let _sent = dispatch(&mut paused, "web-0", CommandKind::CreateLease, 1, at(0));
    let _paused = reported(&mut paused, "web-0", 1, Err(definite(limit)), at(0));
    assert_eq!(actions(&plan(&paused, &shape)), steps("web-0", 1, &UP));
}

#[test]
fn scoped_plan_covers_only_its_slots() {
    let mut world = settled(&shape(&[("web", 3)]));
    for text in ["web-0", "web-2"] {
        let attempt = world.state.record(&slot(text)).expect("a record").attempt;
        world.resources.remove(&attempt.uuid);
        world.inspect(&slot(text), AttemptSide::Present);
    }
    let slots = BTreeSet::from([slot("web-2")]);
    let some = plan_of(&world.state, &world.shape, Scope::Slots(&slots), world.now);
    assert!(some.steps.iter().all(|step| step.slot == slot("web-2")));
    let all = plan_of(&world.state, &world.shape, Scope::All, world.now);
    let of_two = all.steps.iter().filter(|step| step.slot == slot("web-2")).cloned();
    assert_eq!(some.steps, of_two.collect::<Vec<_>>());
}

/// Runs the world without faults, `width` effects at a time, and returns the steps sent, in order.
fn execute(world: &mut World, width: usize, backwards: bool) -> Vec<StepKey> {
    world.log.clear();
    world.endpoints_late = true;
    for _ in 0..400 {
        let _plan = world.admitting(width);
        while !world.flights.is_empty() {
            let at = if backwards { world.flights.len() - 1 } else { 0 };
            world.deliver(at, Fate::Succeed);
        }
        if world.is_settled() {
            break;
        }
        world.advance(Millis::from_secs(1));
    }
    assert!(world.is_settled());
    let key = |(at, sent): (usize, &(_, _, _))| {
        let before = world.log[..at].iter().filter(|one| *one == sent).count();
        let (slot, ordinal, action) = Clone::clone(sent);
        StepKey { slot, ordinal, action, repeat: before.try_into().expect("few") }
    };
    world.log.iter().enumerate().map(key).collect()
}

proptest! {
    #![proptest_config(proptest::test_runner::Config {
        cases: 48, failure_persistence: None, ..Default::default()
    })]

    /// Each step runs once and after its dependencies, for any parallelism and completion order.
    #[test]
    fn execution_matches_the_plan(
        before in (0_u32..4, 0_u32..3),
        after in (0_u32..4, 0_u32..3),
        newer in any::<bool>(),
        width in 1_usize..6,
        backwards in any::<bool>(),
        hooked in 0_u64..4,
        update in 0_usize..5,
    ) {
        let image = if newer { "v2" } else { "v1" };
        let policy = Policy { hooks: hooks(hooked), update: updates(update), ..Policy::default() };
        let groups = [("db", before.0, "v1"), ("web", before.1, "v1")];
        let mut world = settled(&shape_with(1, &groups, &policy));
        let groups = [("db", after.0, image), ("web", after.1, "v1")];
        let target = shape_with(2, &groups, &policy);
        let plan = plan_of(&world.state, &target, Scope::All, world.now);
        world.reshape(target);
        let sent = execute(&mut world, width, backwards);
        let mut done = BTreeSet::new();
        for key in &sent {
            let step = plan.steps.iter().find(|step| step.key() == *key);
            let after = step.map_or(&[][..], |step| &step.after);
            prop_assert!(step.is_some(), "{key} was not planned");
            prop_assert!(after.iter().all(|before| done.contains(before)), "{key} came too early");
            prop_assert!(done.insert(key.clone()), "{key} was sent twice");
        }
        prop_assert_eq!(done.len(), plan.steps.len(), "every planned step was sent");
    }
}

#[test]
fn held_group_blocks_its_slots() {
    let shape = shape(&[("web", 2)]);
    let mut world = settled(&shape);
    world.advance(Millis::from_secs(60));
    world.list(reconciler_core::effect::Listing::Complete(Vec::new()));
    let target = shape_with(2, &[("web", 2, "v2")], &Policy::default());
    let blocked = plan_of(&world.state, &target, Scope::All, world.now);
    assert!(blocked.steps.is_empty() && blocked.blocked.len() == 2, "{blocked:?}");
    assert!(!blocked.is_empty(), "the blocked slots are shown");
    let group = crate::support::builders::group("web");
    let _released = world.state.fold(Fact::ReleasedGroup(group), world.now);
    let free = plan_of(&world.state, &target, Scope::All, world.now);
    assert!(free.blocked.is_empty() && !free.steps.is_empty());
}
