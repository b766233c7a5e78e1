//! The fold and the reconciler implement the same state machine.

use proptest::prelude::*;
use reconciler_core::{
    effect::{Action, EffectOutcome, EffectReport, FailureClass},
    fold::{Fact, Verdict},
    id::{AttemptId, LogicalNodeId, StepId},
    observed::{AttemptSide, ClusterState, Shared},
    reconcile::{ReconcilePlan, reconcile, reconcile_node},
    time::Millis,
};

use super::invariants::records;
use crate::{
    model::{Generator, NOW, agrees},
    rules::table::rows,
    support::{
        builders::{RUN, T0, at, definite, pending, shape, slot},
        world::{Fate, World},
    },
};

/// The attempt on one side of a slot.
fn attempt(state: &ClusterState, slot: &LogicalNodeId, side: AttemptSide) -> AttemptId {
    let record = state.record(slot).and_then(|record| record.side(side));
    record.expect("a step has a record").attempt
}

/// Folds the whole plan and asserts that every part is legal.
fn folded(state: &mut ClusterState, mut plan: ReconcilePlan) -> Result<(), TestCaseError> {
    let steps = plan.per_node.drain(..).map(|(slot, step)| (slot, AttemptSide::Present, step));
    let beside = plan.per_second.drain(..).map(|(slot, step)| (slot, AttemptSide::Second, step));
    let steps: Vec<_> = steps.chain(beside).collect();
    for (slot, transition) in plan.take_transitions() {
        let context = format!("{slot}: {transition:?}");
        let verdict = state.fold(Fact::Decided { slot, transition }, at(NOW));
        prop_assert_eq!(verdict, Verdict::Applied, "{}", context);
    }
    for (slot, side, step) in steps {
        let attempt = attempt(state, &slot, side);
        let context = format!("{slot}: {step:?}");
        let pending = pending(step.kind(), 7, at(NOW + 1));
        let verdict = state.fold(Fact::Dispatched { slot, attempt, pending }, at(NOW));
        prop_assert_eq!(verdict, Verdict::Applied, "{}", context);
    }
    Ok(())
}

proptest! {
    #![proptest_config(proptest::test_runner::Config {
        failure_persistence: None, max_shrink_iters: 0, ..Default::default()
    })]

    #[test]
    fn fold_accepts_every_decision(seed: u64) {
        let mut rng = Generator::new(seed);
        let shape = rng.shape();
        let mut state = rng.state(&shape);
        let plan = reconcile(&state, &shape, at(NOW));
        folded(&mut state, plan)?;
        let next = reconcile(&state, &shape, at(NOW));
        agrees(&state, &shape, at(NOW), &next);
    }

    #[test]
    fn report_of_an_unknown_step_changes_nothing(seed: u64) {
        let mut rng = Generator::new(seed);
        let shape = rng.shape();
        let mut state = rng.state(&shape);
        let before = records(&state);
        let results = [Ok(EffectOutcome::Released), Ok(EffectOutcome::Closed),
            Err(definite(FailureClass::Workload))];
        for record in &before {
            for (attempt, result) in record.attempts().zip(results.iter().cycle()) {
                let command = reconciler_core::effect::CommandKind::DestroyLease.into();
                let (step, slot) = (StepId::new(99), attempt.slot.clone());
                let (attempt, result) = (attempt.attempt, result.clone());
                let report = EffectReport { step, slot, attempt, command, result, look: None };
                let verdict = state.fold(Fact::Reported(report), at(NOW));
                prop_assert_eq!(verdict, Verdict::Stale);
            }
        }
        prop_assert_eq!(records(&state), before);
    }

    #[test]
    fn decisions_do_not_depend_on_the_provider_name(seed: u64) {
        let decided = |provider: &str| {
            let mut rng = Generator::of_provider(seed, provider);
            let shape = rng.shape();
            let state = rng.state(&shape);
            let plan = reconcile(&state, &shape, at(NOW));
            (plan.reasons, plan.second_reasons, plan.looks, plan.requeue_at)
        };
        prop_assert_eq!(decided("docker"), decided("fake"));
    }
}

#[test]
fn changing_a_returned_record_does_not_change_the_state() {
    let mut world = World::new(shape(&[("web", 2)]), T0);
    assert!(world.settle().is_some());
    let (before, snapshot) = (records(&world.state), world.state.snapshot());
    let mut mine = Shared::clone(world.state.record(&slot("web-0")).expect("a record"));
    Shared::make_mut(&mut mine).pending =
        Some(pending(reconciler_core::effect::CommandKind::DestroyLease, 1, at(1)));
    assert_eq!(records(&world.state), before);
    // Later folds do not change a record that was returned earlier.
    world.reshape(shape(&[("web", 0)]));
    assert!(world.settle().is_some());
    assert!(world.state.is_empty());
    assert_eq!(records(&snapshot), before);
}

#[test]
fn node_takes_the_same_step_alone_and_in_a_pass() {
    for row in rows() {
        let (record, shape, now) = (row.record(), row.shape(), row.now());
        let Some(spec) = shape.expand().pop().filter(|_| record.hold.is_none()) else { continue };
        let plan = crate::support::builders::decide(&record, &shape, now);
        let Some((_, step)) = plan.per_node.first() else { continue };
        let alone: Option<Action> = reconcile_node(&record, &spec, RUN, now);
        assert_eq!(alone.as_ref(), Some(step), "{row:?}");
    }
}

/// The steps are: mark for deletion, stop the workload, destroy the lease, mark as destroyed, reap.
#[test]
fn deletion_takes_one_step_per_pass() {
    let mut world = World::new(shape(&[("web", 1)]), T0);
    assert!(world.settle().is_some());
    world.reshape(shape(&[("web", 0)]));
    let mut steps = Vec::new();
    for _ in 0..8 {
        let plan = world.pass();
        let marks = plan.to_destroy.iter().map(|_| "mark".to_owned());
        let commands = plan.per_node.iter().map(|(_, step)| step.kind().as_str().to_owned());
        let moves = plan.transitions.iter().map(|(_, transition)| format!("{transition:?}"));
        let all: Vec<String> = marks.chain(commands).chain(moves).collect();
        assert!(all.len() <= 1, "{all:?}");
        steps.extend(all);
        world.deliver(0, Fate::Succeed);
        world.advance(Millis::from_secs(1));
    }
    assert_eq!(steps, ["mark", "CancelBootstrap", "DestroyLease", "MarkDestroyed", "Reap"]);
}
