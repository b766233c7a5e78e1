//! The step that speaks for each slot of each open operation, and which of those speaks for the operation.
//!
//! It follows from the rows and is kept nowhere: a writer begins with what the recovery scan found, and does so again
//! after a commit was refused.

use std::collections::{BTreeMap, BTreeSet};

use reconciler_core::{
    checkpoint::{CheckpointClass, Direction, StepCheckpoint, StepMark},
    effect::{ActionKind, CommandKind},
    id::{LogicalNodeId, OperationId, StepId},
};

use crate::model::operation::OpenOperation;

/// The newest step of a slot.
#[derive(Debug)]
pub(crate) struct Speaker {
    pub(crate) operation: OperationId,
    pub(crate) kind: ActionKind,
    pub(crate) direction: Direction,
    pub(crate) checkpoint: StepCheckpoint,
}

impl Speaker {
    fn class(&self) -> CheckpointClass {
        self.checkpoint.clone().of_operation(self.kind).precedence()
    }
}

/// The speakers of one operation.
#[derive(Debug, Default)]
struct Speakers {
    of: BTreeMap<LogicalNodeId, StepId>,
    by_precedence: BTreeSet<(CheckpointClass, StepId)>,
    /// The steps that a hold has marked.
    held: BTreeMap<StepId, StepCheckpoint>,
}

/// The speakers of all open operations.
#[derive(Debug, Default)]
pub(crate) struct Current {
    operations: BTreeMap<OperationId, Speakers>,
    steps: BTreeMap<StepId, Speaker>,
}

impl Current {
    /// Those of `open`. A step that nobody can read speaks for nobody: recovery holds its operation (R120).
    pub(crate) fn of(open: &[OpenOperation]) -> Self {
        let mut current = Self::default();
        for row in open.iter().flat_map(|operation| &operation.steps) {
            let Ok(checkpoint) = row.checkpoint.clone() else { continue };
            let (operation, kind, direction) = (row.operation, row.command, row.direction);
            current.begin(
                row.step,
                Speaker { operation, kind, direction, checkpoint: checkpoint.clone() },
            );
            current.note_hold(operation, row.step, &checkpoint);
        }
        current
    }

    /// Notes that `step` speaks for its slot from now on.
    pub(crate) fn begin(&mut self, step: StepId, speaker: Speaker) {
        let speakers = self.operations.entry(speaker.operation).or_default();
        let before = speakers.of.insert(speaker.checkpoint.slot.clone(), step);
        if let Some((id, before)) = before.and_then(|id| self.steps.remove_entry(&id)) {
            speakers.by_precedence.remove(&(before.class(), id));
        }
        speakers.by_precedence.insert((speaker.class(), step));
        self.steps.insert(step, speaker);
    }

    /// Notes what became of `step`, and gives it as it stands then; nothing if it speaks for nobody.
    pub(crate) fn settle(&mut self, step: StepId, mark: StepMark) -> Option<&Speaker> {
        let speaker = self.steps.get_mut(&step)?;
        let order = &mut self.operations.get_mut(&speaker.operation)?.by_precedence;
        order.remove(&(speaker.class(), step));
        speaker.checkpoint.mark = mark.settled(Some(speaker.checkpoint.mark), speaker.direction);
        order.insert((speaker.class(), step));
        Some(speaker)
    }

    /// Notes whether a hold marks `step`, which is at `checkpoint` now.
    pub(crate) fn note_hold(&mut self, of: OperationId, step: StepId, checkpoint: &StepCheckpoint) {
        let Some(speakers) = self.operations.get_mut(&of) else { return };
        if checkpoint.mark.is_of_hold() {
            speakers.held.insert(step, checkpoint.clone());
        } else {
            speakers.held.remove(&step);
        }
    }

    /// The steps that decide the checkpoint of an operation, in order: the newest speaker of the class of highest
    /// precedence, and every step that a hold has marked.
    pub(crate) fn deciding(&self, operation: OperationId) -> Vec<(ActionKind, StepCheckpoint)> {
        let Some(speakers) = self.operations.get(&operation) else { return Vec::new() };
        // The action matters only for finalizer marks, which no hold sets.
        let any = ActionKind::Command(CommandKind::CreateLease);
        let held = speakers.held.iter().map(|(id, checkpoint)| (*id, (any, checkpoint.clone())));
        let foremost = speakers.by_precedence.last().and_then(|(_, id)| {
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
