//! A trace: one operation and its steps, with their journaled times.

use checkpoint::model::{
    operation::{OpenOperation, OperationStatus},
    step::StepRow,
};
use reconciler_core::{
    checkpoint::Direction,
    effect::ActionKind,
    id::{GroupId, LogicalNodeId, OperationId, PlanHash, ProviderName, StepId, Uuid},
    time::Timestamp,
};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

/// The most steps of one trace. Beyond it, the oldest are left out.
pub const STEPS_MAX: usize = 50_000;

/// An operation and its steps.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TraceView {
    /// The ID under which the trace is exported: 32 hexadecimal digits.
    pub trace_id: String,
    /// The operation.
    pub operation: OperationId,
    /// The group.
    pub group: GroupId,
    /// The hash of the plan that opened it.
    pub plan: PlanHash,
    /// Its goal, in words.
    pub goal: String,
    /// `active`, `succeeded`, `failed`, `interrupted` or `compensated`.
    pub status: String,
    /// The operation that replaced this one, if any.
    pub superseded_by: Option<OperationId>,
    /// When it was opened.
    pub opened_at: Timestamp,
    /// When it was closed.
    pub closed_at: Option<Timestamp>,
    /// The time until it was closed, or until now.
    pub duration_ms: u64,
    /// False if earlier steps may be missing.
    pub complete: bool,
    /// The steps, oldest first.
    pub steps: Vec<TraceStepView>,
    #[doc(hidden)]
    #[serde(skip)]
    pub non_exhaustive: (),
}

/// One step of a trace.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TraceStepView {
    /// The step.
    pub step: StepId,
    /// The slot.
    pub slot: LogicalNodeId,
    /// The attempt number within the slot.
    pub attempt: u64,
    /// The provider that performs it.
    pub provider: ProviderName,
    /// The command or hook.
    pub action: ActionKind,
    /// True if it is part of a rollback.
    pub rollback: bool,
    /// The failure, as `CLASS/CERTAINTY`.
    pub failure: Option<String>,
    /// The result message, redacted. It is never exported.
    pub result: String,
    /// When its intent was journaled.
    pub started_at: Timestamp,
    /// When it finished.
    pub finished_at: Option<Timestamp>,
    #[doc(hidden)]
    #[serde(skip)]
    pub non_exhaustive: (),
}

impl TraceView {
    /// The trace of a stored operation of `run`.
    #[doc(hidden)]
    pub fn of(run: Uuid, OpenOperation { row, steps }: &OpenOperation) -> Self {
        let kept = &steps[steps.len().saturating_sub(STEPS_MAX)..];
        Self {
            status: row.status.as_str().to_owned(),
            superseded_by: row.superseded_by,
            closed_at: row.closed_at,
            duration_ms: row.closed_at.map_or(0, |at| at.since(row.opened_at).get()),
            complete: kept.len() == steps.len(),
            steps: kept.iter().map(TraceStepView::of).collect(),
            goal: row.goals.clone(),
            ..Self::opened(run, row.id, row.group.clone(), row.plan, row.opened_at)
        }
    }

    /// The trace of an operation that has no steps yet.
    #[doc(hidden)]
    pub fn opened(
        run: Uuid,
        operation: OperationId,
        group: GroupId,
        plan: PlanHash,
        at: Timestamp,
    ) -> Self {
        // The time separates operations that got the same number after a journal was restored.
        let digest = Sha256::digest(format!("{run}/{operation}/{}", at.as_millis()));
        Self {
            trace_id: hex::encode(&digest[..16]),
            operation,
            group,
            plan,
            goal: String::new(),
            status: OperationStatus::Active.as_str().to_owned(),
            superseded_by: None,
            opened_at: at,
            closed_at: None,
            duration_ms: 0,
            complete: true,
            steps: Vec::new(),
            non_exhaustive: (),
        }
    }
}

impl TraceStepView {
    fn of(row: &StepRow) -> Self {
        Self {
            step: row.step,
            slot: row.slot.clone(),
            attempt: row.attempt.ordinal.get(),
            provider: row.provider.clone(),
            action: row.command,
            rollback: row.direction == Direction::Rollback,
            failure: row.failure.as_deref().map(str::to_owned),
            result: row.result.to_string(),
            started_at: row.started_at,
            finished_at: row.finished_at,
            non_exhaustive: (),
        }
    }
}

/// The state of a driver's export of traces.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct TraceExportView {
    /// The collector's scheme, host and port. `None` if the settings are not usable.
    pub collector: Option<String>,
    /// The spans that the collector accepted from this driver.
    pub exported: u64,
    /// The spans that it did not accept, or that did not fit in the queue.
    pub dropped: u64,
    /// The reason that spans do not arrive. The next successful export clears it.
    pub problem: Option<String>,
}
