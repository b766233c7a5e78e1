//! The context that is passed with every effect.

use std::time::Instant;

use reconciler_core::id::{
    AttemptId, Fence, IdempotencyKey, LogicalNodeId, OperationId, StepId, Uuid,
};

/// Identifies an effect, and carries its idempotency key, fence and deadline.
#[derive(Clone, Debug)]
pub struct EffectContext {
    /// The run.
    pub run: Uuid,
    /// The slot that the effect acts on.
    pub slot: LogicalNodeId,
    /// The attempt that the effect acts on.
    pub attempt: AttemptId,
    /// The operation that the effect is part of.
    pub operation: OperationId,
    /// The step within that operation.
    pub step: StepId,
    /// The idempotency key, which is the same when a request is repeated.
    pub key: IdempotencyKey,
    /// The driver's epoch. A provider that enforces fences rejects one lower than it has seen.
    pub fence: Fence,
    /// The time at which the dispatcher stops waiting. A provider should end its own work by then.
    pub deadline: Instant,
}
