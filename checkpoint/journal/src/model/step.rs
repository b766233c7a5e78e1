//! Steps. Each is one effect, written before it is dispatched and updated when its result is known.

use reconciler_model::{
    checkpoint::{CheckpointError, Direction, StepCheckpoint, StepMark},
    effect::kind::inverse,
    effect::{ActionKind, CommandKind, FailureKind, Intent},
    id::{AttemptId, Fence, IdempotencyKey, LogicalNodeId, OperationId, ProviderName, StepId},
    redact::Redacted,
    saga::WrittenStep,
    time::Timestamp,
};

/// The result of a step that was written earlier.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StepWrite {
    /// The step.
    pub step: StepId,
    /// The new mark, as for a forward step. The store translates it for a rollback step.
    pub mark: StepMark,
    /// The kind of failure. `None` keeps the stored failure, unless the step succeeded.
    pub failure: Option<FailureKind>,
    /// The result message, redacted.
    pub result: Redacted,
    /// When it finished. `None` while its outcome is unknown.
    pub finished_at: Option<Timestamp>,
}

impl StepWrite {
    /// True if the step succeeded, which clears any earlier failure.
    pub(crate) fn succeeded(&self) -> bool {
        matches!(self.mark, StepMark::Verified | StepMark::VerifiedAfterResume)
    }
}

/// A stored step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StepRow {
    /// The step's id.
    pub step: StepId,
    /// The operation that it belongs to.
    pub operation: OperationId,
    /// The slot.
    pub slot: LogicalNodeId,
    /// The attempt.
    pub attempt: AttemptId,
    /// The provider that performs it.
    pub provider: ProviderName,
    /// The command or hook.
    pub command: ActionKind,
    /// The idempotency key, which is the same for every retry of the request.
    pub key: IdempotencyKey,
    /// The fence under which it was written.
    pub fence: Fence,
    /// Whether it is a forward or a rollback step.
    pub direction: Direction,
    /// The command that undoes it, if there is one.
    pub inverse: Option<CommandKind>,
    /// Its progress. If this is unreadable, the driver must hold the operation and not guess.
    pub checkpoint: Result<StepCheckpoint, CheckpointError>,
    /// Its failure as `CLASS/CERTAINTY`, for display only. `None` if absent or unreadable.
    pub failure: Option<Box<str>>,
    /// The result message.
    pub result: Redacted,
    /// When its intent was written.
    pub started_at: Timestamp,
    /// When it finished.
    pub finished_at: Option<Timestamp>,
}

impl StepRow {
    /// The fields that planning a rollback needs.
    pub const fn written(&self) -> WrittenStep {
        WrittenStep { step: self.step, action: self.command, inverse: self.inverse }
    }

    /// The parsed failure, if there is one that this version recognises.
    pub fn failed(&self) -> Option<FailureKind> {
        self.failure.as_deref()?.parse().ok()
    }

    /// The row for a new intent.
    #[doc(hidden)]
    pub fn pending(intent: &Intent, direction: Direction, at: Timestamp) -> Self {
        let checkpoint = StepCheckpoint::new(intent.slot.clone(), direction.pending());
        Self {
            step: intent.step,
            operation: intent.operation,
            slot: intent.slot.clone(),
            attempt: intent.attempt,
            provider: intent.provider.clone(),
            command: intent.action.kind(),
            key: intent.key,
            fence: intent.fence,
            direction,
            inverse: inverse(intent.action.kind()),
            checkpoint: Ok(checkpoint),
            failure: None,
            result: Redacted::default(),
            started_at: at,
            finished_at: None,
        }
    }
}
