//! The output of `levelhead recovery`, in serializable form.

use std::collections::BTreeMap;

use reconciler_core::{
    id::{Fence, GroupId, LogicalNodeId, OperationId, PlanHash, ProviderName, StepId},
    time::Timestamp,
};
use serde::{Deserialize, Serialize};

use crate::RecoveryVerb;

/// The open operations of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecoveryView {
    /// The version of this JSON format.
    pub schema: u32,
    /// The current or last owner of the run, if it ever had one.
    pub owner: Option<OwnerView>,
    /// The open operations, by ascending ID.
    pub operations: Vec<RecoveryOperationView>,
    /// Unreadable journal rows of open operations, one line each.
    pub unreadable: Vec<String>,
    /// The open operations that cannot be read, by ascending ID.
    #[serde(default)]
    pub unread: Vec<UnreadOperationView>,
}

/// The raw journal content of an operation that cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnreadOperationView {
    /// The operation's ID.
    pub id: OperationId,
    /// The stored group name, which may be invalid.
    pub group: String,
    /// The errors from reading the operation and its steps, one line each.
    pub problems: Vec<String>,
    /// The stored columns by name, redacted.
    pub columns: BTreeMap<String, String>,
    /// The recovery actions that are available.
    pub modes: Vec<RecoveryVerb>,
}

/// An operation that may or may not be readable.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum ShownOperationView {
    /// A readable operation.
    Read(Box<RecoveryOperationView>),
    /// An unreadable operation.
    Unread(Box<UnreadOperationView>),
}

/// The driver process that owns a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OwnerView {
    /// The process ID.
    pub pid: u32,
    /// The host name.
    pub host: String,
    /// The driver's fence.
    pub fence: Fence,
    /// When it took ownership.
    pub since: Timestamp,
    /// True if the process is still running. Ownership ends when it exits.
    pub drives: bool,
}

/// A stored checkpoint and its interpretation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckpointView {
    /// The stored text.
    pub text: String,
    /// The checkpoint's class, or `None` if the checkpoint is unknown.
    pub class: Option<String>,
    /// How recovery continues from this checkpoint.
    pub lane: String,
    /// The reason why the checkpoint cannot be used, if there is one.
    pub problem: Option<String>,
}

/// One operation, as `levelhead recovery` shows it.
///
/// This is separate from the API's [`OperationView`](crate::OperationView) because both JSON
/// formats are stable and their fields differ: `checkpoint` is a string there and an object here.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecoveryOperationView {
    /// The operation's ID.
    pub id: OperationId,
    /// The group that it changes.
    pub group: GroupId,
    /// `active`, or how it ended.
    pub status: String,
    /// The plan that it carries out.
    pub plan: PlanHash,
    /// The plan that started its rollback, if any.
    pub rollback_plan: Option<PlanHash>,
    /// The fence under which it was opened.
    pub fence: Fence,
    /// A description of its goals.
    pub goals: String,
    /// `forward` or `rollback`.
    pub direction: String,
    /// The checkpoint reached.
    pub checkpoint: CheckpointView,
    /// The rollback target, or `None` if it cannot be rolled back.
    pub back_to: Option<String>,
    /// Whether the previous nodes were healthy after the rollback. `None` until that is checked.
    pub restored: Option<bool>,
    /// The operation that replaced this one, if any.
    pub superseded_by: Option<OperationId>,
    /// When it was opened.
    pub opened_at: Timestamp,
    /// When it last changed.
    pub updated_at: Timestamp,
    /// When it was closed.
    pub closed_at: Option<Timestamp>,
    /// The holds on its group and slots, one line each.
    pub holds: Vec<String>,
    /// The recovery actions that are available.
    pub modes: Vec<RecoveryVerb>,
    /// The errors from reading its steps, one line each.
    #[serde(default)]
    pub problems: Vec<String>,
    /// Its steps, by ascending ID.
    pub steps: Vec<RecoveryStepView>,
}

/// One step of an operation, as stored in the journal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecoveryStepView {
    /// The step's ID.
    pub id: StepId,
    /// The slot.
    pub slot: LogicalNodeId,
    /// The attempt number within the slot.
    pub attempt: u64,
    /// The try number of this request, starting at 1.
    pub nth: u32,
    /// `forward` or `rollback`.
    pub direction: String,
    /// The command or hook.
    pub action: String,
    /// The action that undoes it, if there is one.
    pub inverse: Option<String>,
    /// The provider that performs the step.
    pub provider: ProviderName,
    /// The fence under which it was written.
    pub fence: Fence,
    /// The checkpoint reached.
    pub checkpoint: CheckpointView,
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
    /// When the step finished, or `None` while its outcome is unknown.
    pub finished_at: Option<Timestamp>,
}

/// A hold on the group of an operation, or on one of its slots.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct OperationHold {
    pub subject: String,
    /// The name of its `HoldCode`.
    pub code: &'static str,
    pub text: String,
}

/// The line in [`RecoveryOperationView::holds`].
impl std::fmt::Display for OperationHold {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}: {}: {}", self.subject, self.code, self.text)
    }
}
