//! Runs passes until every node needs its provider or has to wait. Both managers use this loop.

use alloc::{collections::BTreeMap, sync::Arc, vec::Vec};
use core::mem::take;

use serde::{Deserialize, Serialize};

use crate::{
    desired::{ClusterShape, NodeSpec},
    effect::{Action, NodeManagerCommand},
    fold::{Fact, RolloutChange, Verdict},
    id::{AttemptId, Fence, GroupId, LogicalNodeId, OperationId, StepId},
    observed::{AttemptSide, ClusterState, NodeRecord, Pending, Prior, Slots},
    reconcile::{ReconcilePlan, reconcile, reconcile_some},
    redact::Redacted,
    time::Timestamp,
};

/// The two states of a fleet, and the passes between them.
#[derive(Clone, Debug)]
pub(crate) struct Passes {
    pub(crate) desired: ClusterShape,
    pub(crate) observed: ClusterState,
    pub(crate) last_step: StepId,
    /// The groups that were rolled back, and so differ from what the caller has declared.
    pub(crate) rejected: BTreeMap<GroupId, Rejected>,
    /// The only slots that are decided, if the others belong to somebody else.
    pub(crate) only: Option<Slots>,
    requeue_at: Option<Timestamp>,
}

/// A spec whose update has failed.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Rejected {
    pub(crate) spec: Arc<NodeSpec>,
    pub(crate) reason: Redacted,
}

/// A command that is recorded as sent.
pub(crate) struct Sent {
    pub(crate) slot: LogicalNodeId,
    pub(crate) attempt: AttemptId,
    pub(crate) step: StepId,
    pub(crate) command: NodeManagerCommand,
}

/// The work that the passes leave to the caller.
#[derive(Default)]
pub(crate) struct Work {
    pub(crate) commands: Vec<Sent>,
    pub(crate) inspections: Vec<(LogicalNodeId, AttemptId)>,
}

impl Passes {
    pub(crate) fn new(desired: ClusterShape, observed: ClusterState) -> Self {
        Self {
            desired,
            observed,
            last_step: StepId::default(),
            rejected: BTreeMap::new(),
            only: None,
            requeue_at: None,
        }
    }

    /// The record of an attempt, unless it is gone.
    pub(crate) fn node(&self, slot: &LogicalNodeId, attempt: AttemptId) -> Option<&NodeRecord> {
        self.observed.record(slot)?.of_attempt(attempt)
    }

    pub(crate) const fn next_step(&mut self) -> StepId {
        self.last_step = self.last_step.next();
        self.last_step
    }

    /// The earliest timer of a node or an update.
    pub(crate) fn next_due(&self) -> Option<Timestamp> {
        self.observed.next_due().into_iter().chain(self.requeue_at).min()
    }

    /// Folds a fact and returns whether it changed anything.
    pub(crate) fn fold(&mut self, fact: Fact, now: Timestamp) -> bool {
        let verdict = self.observed.fold(fact, now);

        // These are meant for a journal, and would otherwise grow without bound.
        self.observed.take_notes();
        self.observed.take_settled();

        verdict == Verdict::Applied
    }

    /// Repeats passes until one changes nothing.
    ///
    /// That ends, because a node that has a command in flight waits for its result.
    pub(crate) fn run(&mut self, now: Timestamp) -> Work {
        self.observed.mark_due(now);

        let mut work = Work::default();
        loop {
            let mut plan = match &self.only {
                Some(slots) => reconcile_some(&self.observed, &self.desired, now, slots),
                None => reconcile(&self.observed, &self.desired, now),
            };
            if self.apply(&mut plan, &mut work.commands, now) {
                continue;
            }

            // Timers and inspections count only from the last pass, which has seen every change.
            self.requeue_at = plan.requeue_at;
            for (side, slots) in
                [(AttemptSide::Present, plan.looks), (AttemptSide::Second, plan.second_looks)]
            {
                for slot in slots {
                    let node = self.observed.record(&slot).and_then(|record| record.side(side));
                    work.inspections.extend(node.map(|node| (slot, node.attempt)));
                }
            }

            self.observed.compact(&self.desired);
            return work;
        }
    }

    /// Folds the decisions of one pass, in the driver's order. Returns whether anything changed.
    fn apply(&mut self, plan: &mut ReconcilePlan, sent: &mut Vec<Sent>, now: Timestamp) -> bool {
        let mut has_changed = false;

        for (group, change) in take(&mut plan.rollouts) {
            if let RolloutChange::Revert { to, text } = change {
                self.roll_back(group, &to, text);
                has_changed = true;
            } else {
                has_changed |= self.fold(Fact::Rollout { group, change }, now);
            }
        }

        for (slot, transition) in plan.take_transitions() {
            has_changed |= self.fold(Fact::Decided { slot, transition }, now);
        }

        for (side, actions) in [
            (AttemptSide::Present, take(&mut plan.per_node)),
            (AttemptSide::Second, take(&mut plan.per_second)),
        ] {
            for (slot, action) in actions {
                if let Some(command) = self.send(slot, side, action, now) {
                    sent.push(command);
                    has_changed = true;
                }
            }
        }

        has_changed
    }

    /// A rollback is a new shape, which declares the revision that served before.
    fn roll_back(&mut self, group: GroupId, prior: &Prior, reason: Redacted) {
        let Some(declared) = self.desired.group(&group) else { return };
        self.rejected.insert(group.clone(), Rejected { spec: Arc::clone(&declared.spec), reason });

        self.desired = self.desired.with_specs([(group, Arc::clone(&prior.spec))]);
    }

    /// Records a command as in flight, so that no later pass repeats it.
    fn send(
        &mut self,
        slot: LogicalNodeId,
        side: AttemptSide,
        action: Action,
        now: Timestamp,
    ) -> Option<Sent> {
        let step = self.next_step();
        let node = self.observed.record(&slot)?.side(side)?;
        let attempt = node.attempt;

        // Without a journal there is one operation, and no successor to fence out.
        let pending = Pending {
            operation: OperationId::new(1),
            step,
            command: action.kind(),
            key: action.idempotency_key(attempt.uuid),
            fence: Fence::new(1),
            deadline: now.after(action.timeout(&node.policy)),
        };

        // Both managers refuse a spec with hooks.
        let Action::Command(command) = action else { return None };

        let is_recorded = self.fold(Fact::Dispatched { slot: slot.clone(), attempt, pending }, now);
        is_recorded.then_some(Sent { slot, attempt, step, command })
    }
}
