//! The restart budget: what counts, who goes first, and for how long the others wait.

#![cfg(test)]

use reconciler_core::{
    cost::Ledger,
    desired::{ClusterShape, RestartBudget},
    effect::{CommandKind, ExitStatus, FailureClass, WorkloadState},
    fold::Verdict,
    id::SessionId,
    observed::{NodeRecord, NodeStage, ProviderMetadata, Retry, StageName},
    reconcile::{ReconcilePlan, Wait, decide, reconcile},
    redact::Redacted,
    time::{Millis, Timestamp},
};

use crate::support::builders::{
    ambiguity, at, failure, group, in_stage, inspected, of, present, shape, stage, state, with,
};

const WINDOW: u64 = 60_000;

/// `web` has the higher priority, although `batch` comes first in slot order.
fn budgeted(attempts: u32) -> ClusterShape {
    let shape = shape(&[("batch", 2), ("web", 1)]);
    let (mut settings, mut budget) =
        (shape.run_settings().clone(), RestartBudget::new(attempts, Millis::new(WINDOW)));
    budget.priorities.insert(group("web"), 5);
    settings.restart_budget = Some(budget);
    shape.with_run_settings(settings)
}

fn crashed(shape: &ClusterShape, slot: &str) -> NodeRecord {
    let stage = NodeStage::Destroyed { at: at(0), failure: Some(failure(FailureClass::Workload)) };
    with(in_stage(shape, slot, stage), |record| record.next_session = SessionId::new(2))
}

fn blocked(plan: &ReconcilePlan) -> Vec<(String, Timestamp)> {
    let reasons = plan.reasons.iter().filter(|(_, reason)| reason.rung.awaits_restart_budget());
    reasons.map(|(slot, reason)| (slot.to_string(), reason.until.unwrap())).collect()
}

#[test]
fn the_highest_priority_restarts_and_the_others_wait_for_their_turn() {
    let shape = budgeted(1);
    let mut observed = state(["batch-0", "batch-1", "web-0"].map(|slot| crashed(&shape, slot)));
    let plan = reconcile(&observed, &shape, at(10));
    let turns = [("batch-0".into(), at(10 + WINDOW)), ("batch-1".into(), at(10 + 2 * WINDOW))];
    assert_eq!(blocked(&plan), turns);
    assert_eq!((plan.transitions.len(), plan.requeue_at), (1, Some(at(10 + WINDOW))));
    assert_eq!(observed.spend_restarts(&plan, &shape, at(10)), 1);

    let ledger = Ledger::default().updated(&observed, &shape, at(10)).unwrap();
    let mut next = state(["batch-0", "batch-1"].map(|slot| crashed(&shape, slot)));
    next.set_restarts(ledger.restarts().to_vec());
    assert_eq!(blocked(&reconcile(&next, &shape, at(9 + WINDOW))), turns);
    assert_eq!(blocked(&reconcile(&next, &shape, at(10 + WINDOW))), turns[1..]);
}

#[test]
fn a_node_that_backs_off_keeps_the_last_attempt_from_lower_priorities_only() {
    let shape = budgeted(1);
    let later = |slot| with(crashed(&shape, slot), |it| it.backoff.not_before = Some(at(500)));
    let observed = state([crashed(&shape, "batch-0"), later("web-0")]);
    assert_eq!(blocked(&reconcile(&observed, &shape, at(10))).len(), 1);
    let observed = state([later("batch-0"), crashed(&shape, "web-0")]);
    assert_eq!(blocked(&reconcile(&observed, &shape, at(10))), []);
}

#[test]
fn first_starts_and_updates_neither_wait_nor_count() {
    let shape = budgeted(1);
    let never_ran = with(crashed(&shape, "batch-0"), |it| it.next_session = SessionId::new(1));
    let other = reconciler_core::id::RevisionDigest::of(b"an earlier revision");
    let mut observed = state([never_ran, with(crashed(&shape, "web-0"), |it| it.revision = other)]);
    observed.set_restarts(vec![at(5)]);
    let plan = reconcile(&observed, &shape, at(10));
    assert_eq!((plan.transitions.len(), plan.to_start.len()), (2, 1));
    assert_eq!(observed.spend_restarts(&plan, &shape, at(10)), 0);
}

#[test]
fn a_workload_that_exits_before_its_start_is_confirmed_waits_for_the_budget() {
    let shape = budgeted(1);
    let starting = with(in_stage(&shape, "web-0", stage(StageName::EndpointKnown)), |it| {
        it.ambiguity = Some(Box::new(ambiguity(CommandKind::StartBootstrap, at(0))));
    });
    let mut observed = state([starting]);
    let exited = WorkloadState::Exited { status: ExitStatus::Code(1), tail: Redacted::default() };
    assert_eq!(inspected(&mut observed, "web-0", present("l-1", exited), at(1)), Verdict::Applied);

    let mut record = NodeRecord::clone(&of(&observed, "web-0"));
    let NodeStage::Failed { failure, .. } = record.stage else { panic!("{record:?}") };
    record.stage = NodeStage::Destroyed { at: at(2), failure: Some(failure) };
    let mut observed = state([record]);
    observed.set_restarts(vec![at(5)]);
    let plan = reconcile(&observed, &shape, at(WINDOW));
    assert_eq!(blocked(&plan), [("web-0".into(), at(5 + WINDOW))]);
}

#[test]
fn a_restart_on_the_same_lease_counts_and_waits() {
    let shape = budgeted(1);
    let mut known = stage(StageName::EndpointKnown);
    let NodeStage::EndpointKnown { lease, .. } = &mut known else { unreachable!() };
    lease.handle =
        ProviderMetadata::new([(ProviderMetadata::RESTARTS_IN_PLACE.into(), "3".into())].into());
    let mut observed = state([with(in_stage(&shape, "web-0", known), |it| {
        (it.next_session, it.backoff.failures) = (SessionId::new(2), 1);
        it.retry = Some(Box::new(Retry { tries: 1, at: at(0), message: Redacted::new("exited") }));
    })]);
    let plan = reconcile(&observed, &shape, at(10));
    assert_eq!(observed.spend_restarts(&plan, &shape, at(10)), 1);
    let plan = reconcile(&observed, &shape, at(20));
    assert_eq!(blocked(&plan), [("web-0".into(), at(10 + WINDOW))]);
    assert!(plan.per_node.is_empty());
}

#[test]
fn a_lowered_budget_waits_until_enough_restarts_have_left_the_window() {
    let budget = RestartBudget::new(2, Millis::new(WINDOW));
    let spent = [at(1), at(2), at(3)];
    let turns = [0, 1, 2].map(|ahead| budget.blocks_until(&spent, ahead, at(10)).unwrap());
    assert_eq!(turns, [at(2 + WINDOW), at(3 + WINDOW), at(2 + 2 * WINDOW)]);
}

#[test]
fn a_blocked_restart_has_a_wait_that_ends_by_itself() {
    let shape = budgeted(1);
    let mut observed = state([crashed(&shape, "web-0")]);
    observed.set_restarts(vec![at(5)]);
    let pass = decide(&observed, &shape, at(10));
    let waits: Vec<_> = pass.waits.iter().map(|(slot, _, wait)| (slot.to_string(), wait)).collect();
    let expected = Wait::RestartBudget { attempts: 1, window: Millis::new(WINDOW) };
    assert_eq!(waits, [("web-0".into(), &expected)]);
    assert!(expected.ends_by_itself());
}
