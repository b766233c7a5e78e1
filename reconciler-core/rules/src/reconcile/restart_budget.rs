//! Turns the restarts that the run's restart budget has no room for into waits.
//!
//! A restart starts a workload again, at the same revision, after it ran and failed. Nodes take
//! turns by the priority of their group, and then by the time of their failure.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};
use core::cmp::Reverse;

use super::{
    explain::reason::Reason,
    node::run_state::is_behind,
    pass::{Pass, ReconcilePlan},
    wait::{Obstacle, Wait},
};
use crate::{
    desired::{ClusterShape, HookPoint, RestartBudget, RunNodeGroupSpec},
    effect::{Action, ActionKind, CommandKind},
    fold::{Transition, run::Restarts},
    id::LogicalNodeId,
    observed::{AttemptSide, ClusterState, NodeRecord, NodeStage},
    time::Timestamp,
};

type Attempt = (LogicalNodeId, AttemptSide);

impl Pass {
    /// Moves those restarts to `waiting`. A dry run has no budget, so a plan shows the whole way.
    pub(super) fn within_restart_budget(
        mut self,
        observed: &ClusterState,
        desired: &ClusterShape,
        now: Timestamp,
    ) -> Self {
        let budget = desired.run_settings().restart_budget.as_ref();
        let Some(budget) = budget.filter(|_| !observed.is_dry_run()) else { return self };
        let plan = &mut self.plan;
        let blocked = blocked(budget, &plan.restarts(observed, desired), observed, desired, now);
        let allowed = |slot: &LogicalNodeId, side| !blocked.contains_key(&(slot.clone(), side));
        plan.transitions.retain(|(slot, transition)| allowed(slot, unwrapped(transition).1));
        plan.per_node.retain(|(slot, _)| allowed(slot, AttemptSide::Present));
        plan.per_second.retain(|(slot, _)| allowed(slot, AttemptSide::Second));
        let obstacle = Obstacle::from(Wait::RestartBudget {
            attempts: budget.attempts,
            window: budget.window,
        });
        for (reasons, side) in [
            (&mut plan.reasons, AttemptSide::Present),
            (&mut plan.second_reasons, AttemptSide::Second),
        ] {
            for (slot, reason) in reasons {
                if let Some(until) = blocked.get(&(slot.clone(), side)).copied() {
                    *reason = Reason { rung: obstacle.rule.clone(), until: Some(until) };
                    self.waits.insert(slot.clone(), side, obstacle.clone());
                    plan.waiting.push(slot.clone());
                }
            }
        }
        plan.requeue_at = plan.requeue_at.into_iter().chain(blocked.into_values()).min();
        self
    }
}

impl ReconcilePlan {
    /// The attempts that this plan restarts.
    fn restarts(&self, observed: &ClusterState, desired: &ClusterShape) -> BTreeSet<Attempt> {
        let failed = |slot: &LogicalNodeId, side| {
            let record = observed.record(slot)?.side(side)?;
            needs_restart(record, desired.wanted(slot)?).then_some(record)
        };
        let mut restarts = BTreeSet::new();
        for (slot, transition) in &self.transitions {
            if let (Transition::Restart(next), side) = unwrapped(transition)
                && failed(slot, side).is_some_and(|record| {
                    record.revision == next.revision && record.round >= next.round
                })
            {
                restarts.insert((slot.clone(), side));
            }
        }
        for (steps, side) in
            [(&self.per_node, AttemptSide::Present), (&self.per_second, AttemptSide::Second)]
        {
            let in_place =
                steps.iter().filter(|(slot, it)| starts(it) && failed(slot, side).is_some());
            restarts.extend(in_place.map(|(slot, _)| (slot.clone(), side)));
        }
        restarts
    }
}

impl Restarts for ReconcilePlan {
    fn count_restarts(&self, observed: &ClusterState, desired: &ClusterShape) -> usize {
        self.restarts(observed, desired).len()
    }
}

/// Those of `restarts` that must wait, each with the earliest time of its turn.
fn blocked(
    budget: &RestartBudget,
    restarts: &BTreeSet<Attempt>,
    observed: &ClusterState,
    desired: &ClusterShape,
    now: Timestamp,
) -> BTreeMap<Attempt, Timestamp> {
    let turn = |attempt: Attempt, is_due: bool| {
        let since =
            observed.record(&attempt.0).and_then(|it| it.side(attempt.1)).map(|it| it.since);
        (Reverse(budget.priority(&attempt.0.group)), !is_due, since, attempt)
    };
    let mut queue: Vec<_> = restarts.iter().map(|attempt| turn(attempt.clone(), true)).collect();
    // A node that is still being cleaned up or backing off keeps its place before lower priorities.
    for name in
        budget.priorities.keys().filter(|it| !restarts.is_empty() && desired.schedule(it).is_none())
    {
        let state = observed.group(name).filter(|state| state.hold().is_none());
        let Some((state, wanted)) = state.zip(desired.group(name)) else { continue };
        for record in state.unsettled_as(wanted) {
            let attempt = (record.slot.clone(), AttemptSide::Present);
            let proceeds = record.hold.is_none() && !record.is_cut_off();
            let is_wanted = record.slot.index < wanted.count && record.revision == wanted.revision;
            let is_paid = record.is_live() && record.is_open();
            if proceeds
                && is_wanted
                && !is_paid
                && needs_restart(record, wanted)
                && !restarts.contains(&attempt)
            {
                queue.push(turn(attempt, false));
            }
        }
    }
    queue.sort_unstable();
    let due = queue.into_iter().enumerate().filter(|(_, (_, is_reserved, ..))| !is_reserved);
    due.filter_map(|(ahead, (.., attempt))| {
        Some((attempt, budget.blocks_until(observed.restarts(), ahead, now)?))
    })
    .collect()
}

/// True if the workload of `record` ran and failed, and no person has stopped or restarted it since.
fn needs_restart(record: &NodeRecord, wanted: &RunNodeGroupSpec) -> bool {
    let failed = matches!(
        record.stage,
        NodeStage::Failed { .. } | NodeStage::Destroyed { failure: Some(_), .. }
    );
    let is_requested = is_behind(record, wanted) || wanted.power.is_off(record.slot.index);
    record.next_session.get() > 1 && (failed || record.awaits_restart_in_place()) && !is_requested
}

/// True for the first step of a restart in place.
fn starts(action: &Action) -> bool {
    let kind = action.kind();
    kind == CommandKind::StartBootstrap || kind == ActionKind::Hook(HookPoint::PreStart)
}

/// The transition itself, and the attempt that it applies to.
fn unwrapped(transition: &Transition) -> (&Transition, AttemptSide) {
    if let Transition::Beside(inner) = transition {
        (inner, AttemptSide::Second)
    } else {
        (transition, AttemptSide::Present)
    }
}
