//! Models the budgets and the nodes that get traffic, on random fleets.
//!
//! A budget only takes steps out of the plan that the rest of the model describes.

#![cfg(test)]

use reconciler_core::{
    cost::Money,
    desired::{ClusterShape, RestartBudget},
    effect::CommandKind,
    fold::Transition,
    id::LogicalNodeId,
    observed::{AttemptSide, ClusterState, NodeRecord, NodeStage, Prices},
    reconcile::{ReconcilePlan, reconcile, serving},
    time::Millis,
};

use super::{
    generator::{Generator, NOW},
    group::{is_off, records, round, second},
    node::{has_ended_well, is_deleting, may_own, serves},
};
use crate::{
    cost::budgeted,
    support::builders::{at, provider},
};

fn fleets() -> impl Iterator<Item = (u64, ClusterShape, ClusterState)> {
    (0..300).map(|seed| {
        let mut rng = Generator::new(seed);
        let shape = rng.shape();
        let state = rng.state(&shape);
        (seed, shape, state)
    })
}

fn attempts(state: &ClusterState) -> impl Iterator<Item = &NodeRecord> {
    let slots = state.groups().flat_map(|(name, _)| records(state, name));
    slots.flat_map(|record| [Some(record), second(record)]).flatten()
}

/// The slots that get a lease, with those of surge attempts last.
fn creates(plan: &ReconcilePlan) -> Vec<&LogicalNodeId> {
    let steps = plan.per_node.iter().chain(&plan.per_second);
    steps.filter(|(_, it)| it.kind() == CommandKind::CreateLease).map(|(slot, _)| slot).collect()
}

#[test]
fn hourly_limit_admits_as_many_leases_as_fit() {
    let mut limited = 0;
    for (seed, shape, mut state) in fleets() {
        let mut prices = Prices::default();
        let each = attempts(&state).map(|one| (one.revision, Money::from_micros(1)));
        prices.providers.insert(provider(), each.collect());
        let orphans = state.groups().flat_map(|(_, group)| group.orphans());
        let orphans =
            orphans.filter(|(at, orphan)| **at == provider() && !orphan.site.spent).count();
        let leases = attempts(&state).filter(|one| may_own(one)).count() + orphans;
        state.set_prices(prices);
        let free = reconcile(&state, &shape, at(NOW));
        for room in 0..=creates(&free).len() {
            let limit = Money::from_micros((leases + room) as u64);
            let shape = budgeted(&shape, |budget| budget.max_per_hour = Some(limit));
            let plan = reconcile(&state, &shape, at(NOW));
            assert_eq!(creates(&plan), creates(&free)[..room], "seed {seed}");
            assert_eq!(plan.transitions, free.transitions, "seed {seed}");
            limited += room;
        }
    }
    assert!(limited > 0);
}

/// The attempts that `plan` starts again after a failure, the longest waiting first.
fn restarts(
    plan: &ReconcilePlan,
    state: &ClusterState,
    shape: &ClusterShape,
) -> Vec<(LogicalNodeId, AttemptSide)> {
    let restart = |(slot, transition): &(LogicalNodeId, Transition)| {
        let (transition, side) = if let Transition::Beside(inner) = transition {
            (&**inner, AttemptSide::Second)
        } else {
            (transition, AttemptSide::Present)
        };
        let Transition::Restart(next) = transition else { return None };
        let (record, spec) = (state.record(slot)?.side(side)?, shape.wanted(slot)?);
        let has_failed = matches!(record.stage, NodeStage::Destroyed { failure: Some(_), .. });
        let is_requested = is_off(spec, slot.index) || record.round < round(spec, slot.index);
        let has_run = record.next_session.get() > 1;
        (has_run && has_failed && !is_requested && next.revision == record.revision)
            .then(|| (record.since, (slot.clone(), side)))
    };
    let mut all: Vec<_> = plan.transitions.iter().filter_map(restart).collect();
    all.sort();
    all.into_iter().map(|(_, attempt)| attempt).collect()
}

#[test]
fn restart_budget_admits_the_nodes_that_have_waited_longest() {
    let mut limited = 0;
    for (seed, shape, mut state) in fleets() {
        let free = restarts(&reconcile(&state, &shape, at(NOW)), &state, &shape);
        let mut settings = shape.run_settings().clone();
        settings.restart_budget = Some(RestartBudget::new(2, Millis::new(100)));
        let shape = shape.with_run_settings(settings);
        for used in (0..=2).filter(|_| !free.is_empty()) {
            // The first one has just left the window.
            state.set_restarts([vec![at(NOW - 100)], vec![at(NOW - 99); used]].concat());
            let admitted = restarts(&reconcile(&state, &shape, at(NOW)), &state, &shape);
            assert_eq!(admitted, free[..free.len().min(2 - used)], "seed {seed}");
            limited += free.len() - admitted.len();
        }
    }
    assert!(limited > 0);
}

#[test]
fn only_ready_nodes_that_stay_get_traffic() {
    let mut routed = 0;
    for (seed, _, state) in fleets() {
        for (node, _) in state.groups().flat_map(|(name, _)| serving(&state, name)) {
            let is_stopped =
                node.pending.as_ref().is_some_and(|it| it.command == CommandKind::CancelBootstrap);
            let stays = !is_deleting(node) && !has_ended_well(node) && !is_stopped;
            assert!(serves(node) && stays, "seed {seed}: {node:#?}");
            routed += 1;
        }
    }
    assert!(routed > 0);
}
