//! Which held slots the reconciler retries, and when.

use reconciler_core::{
    desired::{ClusterShape, Policy, ProbeKind},
    effect::{CommandKind, FailureClass, Inspection},
    fold::{Fact, Transition},
    hold::{Hold, HoldCode},
    observed::{ClusterState, NodeRecord, NodeStage, ProbeAnswer, StageName},
    reconcile::reconcile,
    redact::Redacted,
    time::Timestamp,
};

use crate::{
    probes::results::{answer, decided, failed, probed, ready, web},
    support::builders::{
        T0, ambiguous, at, command, dispatch, failure, in_stage, inspected, of, provider, record,
        reported, state,
    },
};

/// Later than the longest default delay.
const AFTER_CAP: u64 = 60_000;

fn resumed(record: NodeRecord, unlimited: bool) -> ClusterState {
    state([record]).with_retries([(provider(), unlimited)].into(), T0)
}

/// A slot in a crash loop, as release 0.1 journaled it.
fn held_by_release(shape: &ClusterShape, class: FailureClass) -> NodeRecord {
    let stage = NodeStage::Destroyed { at: T0, failure: Some(failure(class)) };
    let mut record = in_stage(shape, "web-0", stage);
    let hold = Hold { code: HoldCode::CrashLoop, text: Redacted::new("it fails"), since: T0 };
    record.backoff.failures = record.policy.restart.attempts;
    record.hold = Some(Box::new(hold));
    record
}

/// Folds the transitions of one pass.
fn pass(state: &mut ClusterState, shape: &ClusterShape, now: Timestamp) {
    for (slot, transition) in reconcile(state, shape, now).take_transitions() {
        let _verdict = state.fold(Fact::Decided { slot, transition }, now);
    }
}

fn is_retried(mut state: ClusterState, shape: &ClusterShape) -> bool {
    pass(&mut state, shape, at(1_000));
    assert!(of(&state, "web-0").is_destroyed(), "no retry comes before the capped delay");
    pass(&mut state, shape, at(AFTER_CAP));
    assert!(of(&state, "web-0").hold.is_some(), "the hold stays during a retry");
    command(&reconcile(&state, shape, at(AFTER_CAP))) == Some(CommandKind::CreateLease)
}

#[test]
fn hold_from_release_0_1_is_retried_if_retries_are_free() {
    let shape = web(1, &Policy::default());
    for (class, unlimited, expected) in [
        (FailureClass::Workload, true, true),
        (FailureClass::Workload, false, false),
        (FailureClass::Quota, false, true),
    ] {
        let state = resumed(held_by_release(&shape, class), unlimited);
        assert_eq!(is_retried(state, &shape), expected, "{class:?}, {unlimited}");
    }
}

#[test]
fn adding_or_removing_a_retry_limit_applies_to_a_held_slot() {
    let mut policy = Policy::default();
    let unlimited = web(1, &policy);
    policy.restart.attempts = 2;
    let limited = web(1, &policy);
    let held = |shape| resumed(held_by_release(shape, FailureClass::Workload), true);
    assert!(is_retried(held(&limited), &unlimited));
    assert!(!is_retried(held(&unlimited), &limited));
}

#[test]
fn ambiguous_outage_is_retried_once_no_lease_is_found() {
    let mut policy = Policy::default();
    policy.restart.attempts = 1;
    let shape = web(1, &policy);
    for (class, expected) in [(FailureClass::Unavailable, true), (FailureClass::TimedOut, false)] {
        let mut state = resumed(record(&shape, "web-0"), false);
        let _sent = dispatch(&mut state, "web-0", CommandKind::CreateLease, 1, T0);
        let _failed = reported(&mut state, "web-0", 1, Err(ambiguous(class)), T0);
        for nth in 1..=3 {
            let _absent = inspected(&mut state, "web-0", Inspection::Absent, at(nth * 100_000));
        }
        assert!(of(&state, "web-0").hold.is_some(), "{:?}", of(&state, "web-0"));
        let next = command(&reconcile(&state, &shape, at(400_000)));
        assert_eq!(next == Some(CommandKind::CreateLease), expected, "{class:?}");
    }
}

/// A node whose liveness probe fails after its slot has used up the default budget.
fn out_of_liveness_budget(shape: &ClusterShape) -> ClusterState {
    let mut record = ready(shape, "web-0");
    record.revived = vec![T0; 3];
    let mut state = resumed(record, true);
    for _ in 0..3 {
        let _counted = answer(&mut state, "web-0", ProbeKind::Liveness, failed(), T0);
    }
    decided(&mut state, Transition::GiveUp(ProbeKind::Liveness), 0);
    assert!(of(&state, "web-0").hold.is_some());
    state
}

#[test]
fn hung_node_is_replaced_again_when_its_liveness_budget_allows() {
    let shape = web(1, &probed(&[ProbeKind::Liveness]));
    let mut state = out_of_liveness_budget(&shape);
    assert_eq!(state.next_due(), Some(at(300_000)));
    pass(&mut state, &shape, at(299_999));
    assert_eq!(of(&state, "web-0").stage.name(), StageName::Dormant);
    pass(&mut state, &shape, at(300_000));
    assert_eq!(of(&state, "web-0").stage.name(), StageName::Failed);
}

#[test]
fn liveness_hold_ends_when_the_probe_passes_again() {
    let mut state = out_of_liveness_budget(&web(1, &probed(&[ProbeKind::Liveness])));
    for _ in 0..2 {
        let _counted = answer(&mut state, "web-0", ProbeKind::Liveness, ProbeAnswer::Passed, at(1));
    }
    assert_eq!(of(&state, "web-0").hold, None);
}
