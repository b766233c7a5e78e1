//! The shutdown of the driver's machine.

use reconciler_core::{
    desired::{ClusterShape, GateCondition, GroupKind},
    effect::{CommandKind, EffectOutcome, FailureClass},
    fold::Verdict,
    observed::{ClusterState, NodeStage, StageName},
    reconcile::{Shutdown, reconcile},
    time::Timestamp,
};

use crate::support::builders::{
    T0, ambiguous, at, definite, dispatch, gated, in_stage, kinds, of, powered, provider, reported,
    slot, stage, state,
};

const SLOTS: [&str; 3] = ["db-0", "migrate-0", "web-0"];
const STOP: CommandKind = CommandKind::CancelBootstrap;

/// `web` depends on `db` only through a job that has completed.
fn running() -> (ClusterShape, ClusterState) {
    let groups = [
        ("db", 1, GroupKind::Service, &[][..]),
        ("migrate", 1, GroupKind::Job, &[("db", GateCondition::Ready)][..]),
        ("web", 1, GroupKind::Service, &[("migrate", GateCondition::Completed)][..]),
    ];
    let shape = gated(1, "v1", &groups).expect("a shape");
    let records = SLOTS.map(|text| {
        let mut stage = stage(StageName::Dormant);
        if let (NodeStage::Dormant { completed, .. }, "migrate-0") = (&mut stage, text) {
            *completed = Some(T0);
        }
        in_stage(&shape, text, stage)
    });
    (shape, state(records))
}

/// The slots that a shutdown stops next.
fn stops(state: &ClusterState, shape: &ClusterShape, now: Timestamp) -> Vec<String> {
    let plan = Shutdown::new([provider()]).decide(state, shape, now, &SLOTS.map(slot).into());
    assert!(plan.transitions.is_empty() && plan.to_start.is_empty(), "{plan:?}");
    let steps = kinds(&plan.per_node);
    assert!(steps.iter().all(|(_, kind)| *kind == STOP), "{steps:?}");
    steps.into_iter().map(|(slot, _)| slot).collect()
}

#[test]
fn dependents_stop_first_and_the_next_driver_starts_what_should_run() {
    let (shape, mut state) = running();
    for (step, text) in [(1, "web-0"), (2, "db-0")] {
        assert_eq!(stops(&state, &shape, T0), [text]);
        assert_eq!(dispatch(&mut state, text, STOP, step, T0), Verdict::Applied);
        assert!(stops(&state, &shape, T0).is_empty());
        assert_eq!(
            reported(&mut state, text, step, Ok(EffectOutcome::Cancelled), T0),
            Verdict::Applied
        );
        assert_eq!(of(&state, text).backoff.failures, 0);
    }
    assert!(stops(&state, &shape, T0).is_empty());
    assert_eq!(Shutdown::new([provider()]).remaining(&state, shape.uuid, T0).count(), 0);

    let shape = powered(&shape, "web", |power| power.switched(true));
    let next = reconcile(&state, &shape, T0);
    assert_eq!(kinds(&next.per_node), [("db-0".to_owned(), CommandKind::StartBootstrap)]);
}

#[test]
fn nodes_on_other_machines_take_no_step() {
    let (shape, state) = running();
    let shutdown = Shutdown::new(["elsewhere".parse().expect("a name")]);
    assert!(shutdown.decide(&state, &shape, T0, &SLOTS.map(slot).into()).is_empty());
    assert_eq!(shutdown.remaining(&state, shape.uuid, T0).count(), 0);
}

#[test]
fn dependent_that_cannot_be_stopped_does_not_block_the_others() {
    let (shape, mut state) = running();
    for step in 1..=3 {
        let now = at(step * 60_000);
        assert_eq!(stops(&state, &shape, now), ["web-0"]);
        assert_eq!(dispatch(&mut state, "web-0", STOP, step, now), Verdict::Applied);
        assert_eq!(
            reported(&mut state, "web-0", step, Err(definite(FailureClass::Unavailable)), now),
            Verdict::Applied
        );
    }
    assert_eq!(stops(&state, &shape, at(180_000)), ["db-0"]);
}

#[test]
fn unknown_outcome_delays_the_others_only_briefly() {
    let (shape, mut state) = running();
    assert_eq!(dispatch(&mut state, "web-0", STOP, 1, T0), Verdict::Applied);
    assert_eq!(
        reported(&mut state, "web-0", 1, Err(ambiguous(FailureClass::TimedOut)), T0),
        Verdict::Applied
    );
    assert!(stops(&state, &shape, T0).is_empty());
    assert_eq!(stops(&state, &shape, at(10_000)), ["db-0"]);
}
