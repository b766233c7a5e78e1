//! The invariant of an operation that a new driver finds in the `safe-hold` lane.

use checkpoint::model::recovered::Recovered;
use reconciler_core::{
    checkpoint::{OperationCheckpoint, RecoveryLane, StepMark},
    id::{AttemptId, LogicalNodeId, OperationId},
    observed::NodeStage,
};

use super::registry::{CheckResult, Invariant, invariant, unless};
use crate::{scenario::event::Event, simulation::Simulation};

pub(super) const INVARIANTS: [Invariant; 1] = [invariant(
    "safe-hold-inspected",
    "recovery",
    "an operation that is resumed in safe-hold has no effect until its step's node was observed",
    safe_hold_inspected,
)];

/// An attempt whose step had its operation in the `safe-hold` lane at the last takeover.
pub(crate) struct HeldStep {
    operation: OperationId,
    slot: LogicalNodeId,
    attempt: AttemptId,
}

/// The held steps of a journal.
pub(crate) fn held_steps(recovered: &Recovered) -> Vec<HeldStep> {
    let mut held = Vec::new();
    for open in &recovered.open_operations {
        if let Ok(OperationCheckpoint::Step(checkpoint)) = &open.row.checkpoint
            && checkpoint.lane() == RecoveryLane::SafeHold
            && let Some(step) = open.steps.iter().rfind(|step| step.slot == checkpoint.slot)
        {
            let (slot, attempt) = (step.slot.clone(), step.attempt);
            held.push(HeldStep { operation: open.row.id, slot, attempt });
        }
    }
    held
}

/// Makes every checkpoint read as one that needs no inspection.
pub(crate) fn forget_lanes(recovered: &mut Recovered) {
    for open in &mut recovered.open_operations {
        open.row.checkpoint = Ok(OperationCheckpoint::IntentPersisted);
        for checkpoint in open.steps.iter_mut().flat_map(|step| &mut step.checkpoint) {
            checkpoint.mark = StepMark::CancelledBeforeEffect;
        }
    }
}

fn safe_hold_inspected(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Entered(call) = event else { return Ok(()) };
    let held = sim.history.held_steps.iter().find(|held| held.operation == call.operation);
    let Some(held) = held.filter(|_| call.fence == sim.disk.fence()) else { return Ok(()) };
    sim.coverage.count();

    let stored = |slot, attempt| sim.disk.record(slot)?.of_attempt(attempt);
    let Some(record) = stored(&held.slot, held.attempt) else { return Ok(()) };
    // The host of a node may be down, and a node that is being removed may never answer.
    let is_removed =
        record.deletion.is_some() || matches!(record.stage, NodeStage::Destroyed { .. });
    if record.spec.site().is_some() || is_removed {
        return Ok(());
    }

    // A whole group may be removed, and a cleanup that has failed is retried.
    let is_emptied = sim.history.bounds.get(&call.step) == Some(&0);
    let is_retried = stored(&call.slot, call.attempt)
        .is_some_and(|own| own.deletion.is_some() && own.retry.is_some());
    if is_emptied || is_retried {
        return Ok(());
    }

    let observed_at = sim.history.observed_at.get(&held.attempt.uuid);
    unless(observed_at.is_none_or(|at| *at < sim.taken_at), || {
        format!("{} of {} before {} was observed", call.kind.as_str(), call.slot, held.slot)
    })
}
