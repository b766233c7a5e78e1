//! The state of an attempt's effects: in flight, of unknown outcome, or waiting for a retry.

use crate::{
    effect::ActionKind,
    id::{Fence, IdempotencyKey, OperationId, StepId},
    redact::Redacted,
    time::Timestamp,
};
use serde::{Deserialize, Serialize};

/// An effect in flight.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pending {
    /// The operation that the step belongs to.
    pub operation: OperationId,
    /// The step.
    pub step: StepId,
    /// The command or hook.
    pub command: ActionKind,
    /// The idempotency key.
    pub key: IdempotencyKey,
    /// The fence under which the effect was sent.
    pub fence: Fence,
    /// When the effect times out and its outcome becomes unknown.
    pub deadline: Timestamp,
}

/// An effect of unknown outcome. It is resolved by inspection, never by blindly repeating it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ambiguity {
    /// The operation that the step belongs to.
    pub operation: OperationId,
    /// The step.
    pub step: StepId,
    /// The command or hook.
    pub command: ActionKind,
    /// When the outcome became unknown.
    pub since: Timestamp,
    /// When an inspection first found nothing, if one has.
    pub first_miss: Option<Timestamp>,
    /// The number of inconclusive inspections, which determines the delay before the next.
    pub looks: u32,
    /// When to inspect next.
    pub look_at: Timestamp,
}

/// A failed effect that will be retried on the same attempt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retry {
    /// The number of consecutive failures.
    pub tries: u32,
    /// When the effect may be retried.
    pub at: Timestamp,
    /// The last error, redacted.
    pub message: Redacted,
}

/// The restart backoff of a slot. It carries over from one attempt to the next.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backoff {
    /// Consecutive failures without reaching `Dormant` or, for a job, without completing.
    pub failures: u32,
    /// The number of delays so far, which is the exponent of the next.
    pub delays: u32,
    /// No new attempt starts before this time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_before: Option<Timestamp>,
}
