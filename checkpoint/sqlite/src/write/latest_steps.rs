//! Caches the latest step of each slot in each open operation. Those determine the operation's
//! checkpoint.
//!
//! The cache is built from the recovery scan, and rebuilt after a rejected commit.

use std::collections::{BTreeMap, BTreeSet};

use checkpoint_journal::model::operation::OpenOperation;
use reconciler_model::{
    checkpoint::{CheckpointClass, Direction, StepCheckpoint, StepMark},
    effect::{ActionKind, CommandKind},
    id::{LogicalNodeId, OperationId, StepId},
};

/// The newest step of a slot.
#[derive(Debug)]
pub(crate) struct LatestStep {
    pub(crate) operation: OperationId,
    pub(crate) kind: ActionKind,
    pub(crate) direction: Direction,
    pub(crate) checkpoint: StepCheckpoint,
}

impl LatestStep {
    fn class(&self) -> CheckpointClass {
        self.checkpoint.clone().of_operation(self.kind).precedence()
    }
}

/// The latest steps of one operation.
#[derive(Debug, Default)]
struct OperationSteps {
    of: BTreeMap<LogicalNodeId, StepId>,
    by_precedence: BTreeSet<(CheckpointClass, StepId)>,
    /// The steps that a hold has marked.
    held: BTreeMap<StepId, StepCheckpoint>,
}

/// The latest steps of all open operations.
#[derive(Debug, Default)]
pub(crate) struct LatestSteps {
    operations: BTreeMap<OperationId, OperationSteps>,
    steps: BTreeMap<StepId, LatestStep>,
}

impl LatestSteps {
    /// Builds the cache from `open`. Unreadable steps are skipped; recovery holds their operation.
    pub(crate) fn of(open: &[OpenOperation]) -> Self {
        let mut current = Self::default();
        for row in open.iter().flat_map(|operation| &operation.steps) {
            let Ok(checkpoint) = row.checkpoint.clone() else { continue };
            let (operation, kind, direction) = (row.operation, row.command, row.direction);
            current.begin(
                row.step,
                LatestStep { operation, kind, direction, checkpoint: checkpoint.clone() },
            );
            current.note_hold(operation, row.step, &checkpoint);
        }
        current
    }

    /// Makes `step` the latest of its slot.
    pub(crate) fn begin(&mut self, step: StepId, latest: LatestStep) {
        let entry = self.operations.entry(latest.operation).or_default();
        let before = entry.of.insert(latest.checkpoint.slot.clone(), step);
        if let Some((id, before)) = before.and_then(|id| self.steps.remove_entry(&id)) {
            entry.by_precedence.remove(&(before.class(), id));
        }
        entry.by_precedence.insert((latest.class(), step));
        self.steps.insert(step, latest);
    }

    /// `None` if `step` is not its slot's latest step.
    pub(crate) fn get(&self, step: StepId) -> Option<&LatestStep> {
        self.steps.get(&step)
    }

    /// Gives `step` a new mark, if it is its slot's latest step.
    pub(crate) fn settle(&mut self, step: StepId, mark: StepMark) {
        if let Some(latest) = self.steps.get_mut(&step)
            && let Some(entry) = self.operations.get_mut(&latest.operation)
        {
            entry.by_precedence.remove(&(latest.class(), step));
            latest.checkpoint.mark = mark;
            entry.by_precedence.insert((latest.class(), step));
        }
    }

    /// Notes whether a hold marks `step`, which is at `checkpoint` now.
    pub(crate) fn note_hold(&mut self, of: OperationId, step: StepId, checkpoint: &StepCheckpoint) {
        let Some(entry) = self.operations.get_mut(&of) else { return };
        if checkpoint.mark.is_of_hold() {
            entry.held.insert(step, checkpoint.clone());
        } else {
            entry.held.remove(&step);
        }
    }

    /// The steps that determine an operation's checkpoint, in order: the newest step of the highest
    /// precedence class, and every step that a hold has marked.
    pub(crate) fn deciding(&self, operation: OperationId) -> Vec<(ActionKind, StepCheckpoint)> {
        let Some(entry) = self.operations.get(&operation) else { return Vec::new() };
        // The action matters only for finalizer marks, which no hold sets.
        let any = ActionKind::Command(CommandKind::CreateLease);
        let held = entry.held.iter().map(|(id, checkpoint)| (*id, (any, checkpoint.clone())));
        let foremost = entry.by_precedence.last().and_then(|(_, id)| {
            self.steps.get(id).map(|step| (*id, (step.kind, step.checkpoint.clone())))
        });
        held.chain(foremost).collect::<BTreeMap<_, _>>().into_values().collect()
    }

    /// Forgets an operation that is closed.
    pub(crate) fn forget(&mut self, operation: OperationId) {
        for step in self.operations.remove(&operation).unwrap_or_default().of.values() {
            self.steps.remove(step);
        }
    }
}
