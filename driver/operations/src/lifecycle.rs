//! Opens and closes operations, and adds steps to them. Every effect belongs to an operation, and
//! so to a confirmed plan.

use std::collections::BTreeSet;

use checkpoint::{
    model::operation::{OperationWrite, Outcome},
    store::Commit,
};
use driver_protocol::Edit;
use reconciler_core::{
    checkpoint::Direction,
    desired::ClusterShape,
    effect::{Action, Intent},
    fold::Fact,
    hold::HoldCode,
    id::{GroupId, LogicalNodeId, OperationId, PlanHash},
    observed::{AttemptSide, Pending},
    ownership::Admission,
    plan::LifecyclePlan,
    reconcile::{group_converged, is_unproven},
    saga::{Compensation, Cover, Touched},
    time::{Millis, Timestamp},
    tree::CollectTree as _,
};

use super::{
    rollback::{Health, StepLog, lift_health_hold},
    table::{Handoff, Operation, OperationContext, Operations},
};
use crate::observed::{fold, group_hold};

/// The time after an effect's timeout until its outcome counts as unknown. It lets the dispatcher,
/// which enforces the timeout, report first.
const QUEUE_SLACK: Millis = Millis::from_secs(5);

impl Operations {
    /// The `commanded` slots whose group has no open operation.
    pub fn uncovered<'a>(
        &self,
        commanded: impl Iterator<Item = &'a LogicalNodeId>,
    ) -> BTreeSet<LogicalNodeId> {
        commanded.filter(|slot| self.of(&slot.group).is_none()).cloned().collect_tree()
    }

    /// Turns a command or a hook into the intent of a step, and marks the step as pending in its
    /// record.
    ///
    /// Returns `None` if the step cannot begin. Nothing is changed then, and nothing may be sent.
    pub fn begin_step(
        &mut self,
        cx: &mut OperationContext<'_>,
        (slot, side): (LogicalNodeId, AttemptSide),
        action: Action,
        admission: Option<Box<Admission>>,
        now: Timestamp,
    ) -> Option<Intent> {
        // Without an operation, no plan covers the step.
        let Some(operation) = self.of(&slot.group) else {
            tracing::debug!(%slot, "not starting a step: its group has no open operation");
            return None;
        };

        let record = cx.cluster.record(&slot)?.side(side)?;
        let attempt = record.attempt;
        let provider = record.spec.provider.clone();
        let key = action.idempotency_key(attempt.uuid);
        let step = self.next_step;
        let fence = self.fence;

        // Leave time for the journal sync, the dispatcher's queue, and the drain before a stop.
        let timeout = action.timeout(&record.policy);
        let drain = if action.stops_workload() { longest_drain(cx.shape) } else { Millis::ZERO };
        let deadline = now.after(timeout).after(QUEUE_SLACK).after(drain);

        // A result counts only for the step that is pending in the record, so a step that the fold
        // rejects must not be sent.
        let pending = Pending { operation, step, command: action.kind(), key, fence, deadline };
        let sent = Fact::Dispatched { slot: slot.clone(), attempt, pending: pending.clone() };
        if !fold(cx.cluster, sent, now) {
            tracing::debug!(%slot, "not starting a step: its record does not accept it");
            return None;
        }

        let is_inverse = self.get(&slot.group).is_some_and(Operation::goes_back);
        self.sent.note(&slot, &pending, is_inverse);
        self.next_step = step.next();

        Some(Intent {
            operation,
            step,
            fence,
            slot,
            attempt,
            provider,
            action,
            key,
            timeout,
            admission,
        })
    }

    /// Opens an operation with a rollback target for each group that `plan` changes. For a
    /// rollback, reverses the open operation instead.
    pub fn open_for(
        &mut self,
        cx: &mut OperationContext<'_>,
        edit: &Edit,
        plan: &LifecyclePlan,
        old: &ClusterShape,
        commit: &mut Commit,
    ) {
        let back: &[GroupId] = if let Edit::Rollback { groups } = edit { groups } else { &[] };
        // A run of a scheduled job is not undone; only the next one has another revision.
        let back: Vec<_> = back.iter().filter(|it| cx.shape.schedule(it).is_none()).collect();
        for group in &back {
            self.begin_rollback(cx, group, plan.hash, commit);
        }
        let mut groups: Vec<GroupId> =
            plan.changes.iter().map(|change| change.slot.group.clone()).collect();
        groups.dedup();
        if let Some(pending) = &cx.shape.origin().releases.pending {
            groups.retain(|name| !pending.removed_groups.contains(name));
        }
        for group in groups {
            let (before, after) = (old.group(&group), cx.shape.group(&group));
            let touched = Touched {
                open: self.get(&group).map(|open| open.direction),
                taken_back: back.contains(&&group),
                anew: before != after,
                hold: group_hold(cx.cluster, &group),
                goes: after.is_none_or(|after| after.count == 0),
            };
            match touched.cover() {
                Cover::GoesOn | Cover::Withheld => {}
                Cover::Opens => {
                    if touched.hold.is_some_and(HoldCode::is_of_operation) {
                        // Removing a whole group also aborts its unreadable operations.
                        self.abort_all(&group, commit);
                    }
                    lift_health_hold(cx.cluster, &group, commit.at);
                    let compensation = Compensation::of(&group, old, cx.cluster);
                    let writes = &mut commit.operations;
                    self.open_operation(cx, &group, plan.hash, Some(compensation), writes);
                }
            }
        }
    }

    /// Opens an operation of `plan` for `group`. It supersedes any that is already open.
    pub fn open_operation(
        &mut self,
        cx: &mut OperationContext<'_>,
        group: &GroupId,
        plan: PlanHash,
        compensation: Option<Compensation>,
        writes: &mut Vec<OperationWrite>,
    ) -> OperationId {
        let id = self.next_id;
        self.next_id = id.next();
        let goals = goals(cx.shape, group);
        let open = Operation {
            id,
            plan,
            fence: self.fence,
            direction: Direction::Forward,
            rollback_plan: None,
            compensation: compensation.clone(),
            restored: None,
            health: Health::default(),
            unhealthy: BTreeSet::new(),
            steps: StepLog::default(),
            handoff: Handoff::default(),
        };
        if let Some(older) = self.open(group, open) {
            let outcome = Outcome::Interrupted;
            writes.push(OperationWrite::Close { id: older, outcome, superseded_by: Some(id) });
        }
        writes.push(OperationWrite::Open { id, group: group.clone(), plan, goals, compensation });
        id
    }

    /// Closes the operations of those `groups` that have converged.
    ///
    /// A rollback is closed only after the restored nodes have passed their checks.
    pub fn close_operations(
        &mut self,
        cx: &mut OperationContext<'_>,
        groups: &BTreeSet<GroupId>,
        now: Timestamp,
        commit: &mut Commit,
    ) {
        for group in groups {
            let Some(open) = self.get(group) else { continue };
            let id = open.id;
            if open.goes_back() {
                self.finish_rollback(cx, group, now, commit);
                continue;
            }
            let (observed, wanted) = (cx.cluster.group(group), cx.shape.group(group));
            let converged = group_converged(observed.map(AsRef::as_ref), wanted.map(AsRef::as_ref))
                && !is_unproven(cx.cluster, cx.shape, group);
            if converged || cx.cluster.is_between_runs(cx.shape, group) {
                self.close(group);
                let outcome = Outcome::Succeeded;
                commit.operations.push(OperationWrite::Close { id, outcome, superseded_by: None });
            }
        }
    }
}

/// The longest time for which any service may drain a node.
fn longest_drain(shape: &ClusterShape) -> Millis {
    shape.services().map(|(_, service)| service.drain_limit()).max().unwrap_or(Millis::ZERO)
}

/// Describes the goal of an operation on `group`, for the journal.
fn goals(shape: &ClusterShape, group: &GroupId) -> String {
    match shape.group(group) {
        Some(spec) => format!(
            "{} nodes of revision {} at generation {}",
            spec.count, spec.revision, shape.generation
        ),
        None => format!("no nodes at generation {}", shape.generation),
    }
}
