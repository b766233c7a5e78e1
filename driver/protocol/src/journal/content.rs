//! Journal content in serializable form: events, operations and steps.

use reconciler_core::{
    id::{Fence, GroupId, LogicalNodeId, OperationId, PlanHash, ProviderName, StepId},
    time::Timestamp,
};
use serde::{Deserialize, Serialize};

use crate::run::EventView;

/// A page of events, oldest first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EventsView {
    /// The events.
    pub events: Vec<EventView>,
    /// An opaque cursor for requesting the next page.
    pub cursor: String,
    /// True if more events are already available.
    pub more: bool,
    /// The reason why events are missing before the first one, if any are.
    pub gap: Option<String>,
}

/// An operation: the work of a confirmed plan on one group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperationView {
    /// The operation's ID.
    pub operation: OperationId,
    /// The group.
    pub group: GroupId,
    /// The hash of the plan that opened it.
    pub plan: PlanHash,
    /// The fence under which it was opened.
    pub fence: Fence,
    /// `active`, `succeeded`, `failed`, `interrupted` or `compensated`.
    pub status: String,
    /// The checkpoint reached, which determines how the operation is recovered.
    pub checkpoint: String,
    /// The operation that replaced this one, if any.
    pub superseded_by: Option<OperationId>,
    /// When it was opened.
    pub opened_at: Timestamp,
    /// When it last changed.
    pub updated_at: Timestamp,
    /// When it was closed.
    pub closed_at: Option<Timestamp>,
    /// The most recent steps, newest first. Present only when a single operation was requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub steps: Option<Vec<OperationStepView>>,
}

/// One step of an operation, which performs one effect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperationStepView {
    /// The step's ID.
    pub step: StepId,
    /// The slot.
    pub slot: LogicalNodeId,
    /// The attempt number within the slot.
    pub attempt: u64,
    /// The provider that performs the step.
    pub provider: ProviderName,
    /// The command or hook.
    pub action: String,
    /// The checkpoint reached.
    pub checkpoint: String,
    /// The failure, as `CLASS/CERTAINTY`. `None` if no call failed or a retry succeeded.
    #[serde(default)]
    pub failure: Option<String>,
    /// Whether the call is retried after that failure: `never`, `safe-after-observation` or
    /// `resume-from-checkpoint`.
    #[serde(default)]
    pub retry: Option<String>,
    /// How the operation recovers from that failure: `none` (only the retry), `reobserve`, `resume`
    /// or `compensate`.
    #[serde(default)]
    pub recovery: Option<String>,
    /// The result message, redacted.
    pub result: String,
    /// When the step's intent was journaled.
    pub started_at: Timestamp,
    /// When the step finished.
    pub finished_at: Option<Timestamp>,
}
