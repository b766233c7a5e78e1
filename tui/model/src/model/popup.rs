//! State of popups and of the footer's text field.
//!
//! At most one popup is open. In each, `top` is the index of the first visible line.

use driver_protocol::{Edit, ExplainView, NodeView, RecoveryOperationView, RecoveryVerb, Refusal};
use reconciler_core::id::{GroupId, LogicalNodeId, OperationId, PassNumber, ResourceName};
use tui_kit::style::time::Moment;

use super::{confirm::Prompt, release::ReleaseStage};

#[derive(Clone, Debug)]
pub enum Popup {
    Help {
        top: usize,
    },
    /// The details of one node.
    Detail {
        slot: LogicalNodeId,
        explanation: Box<Explanation>,
        /// True to show the raw record instead.
        raw: bool,
        top: usize,
    },
    /// The model's plan in full, from its request to its result.
    Plan {
        top: usize,
    },
    /// The release of a hold on a slot or group.
    Release {
        subject: String,
        stage: Box<ReleaseStage>,
        top: usize,
    },
    /// The open operations and their recovery actions.
    Operations(Box<Operations>),
    /// The prompt to back up a volume.
    BackUp(ResourceName),
    /// The ranks, machines and outputs of jobs.
    Jobs {
        top: usize,
    },
    /// The trigger and the events of one pass.
    Pass {
        pass: PassNumber,
        top: usize,
    },
    /// The timeline of an operation.
    Trace {
        trace: Box<driver_protocol::TraceView>,
        top: usize,
    },
    /// The output of a command such as `:image`.
    Report {
        title: String,
        lines: Vec<String>,
        top: usize,
    },
    /// The reason why `dev` has not loaded the last save.
    Unloaded {
        lines: Vec<String>,
        top: usize,
    },
    /// The errors in the edited cluster file.
    Invalid {
        errors: Vec<String>,
        top: usize,
    },
    /// The prompt to write live counts to the cluster file.
    WriteBack,
    /// The prompt to quit.
    Quit,
}

/// The driver's explanation of the node in the detail popup.
#[derive(Clone, Debug, Default)]
pub struct Explanation {
    /// The id of the request in flight.
    pub request: Option<u64>,
    /// The node as it was at the last request.
    pub node: Option<NodeView>,
    /// The latest reply.
    pub answer: Option<Result<Box<ExplainView>, Refusal>>,
}

/// State of the open operations popup.
#[derive(Clone, Debug)]
pub enum Operations {
    Requested {
        id: u64,
    },
    /// The list was received.
    Choice {
        list: Vec<RecoveryOperationView>,
        /// The index of the selected entry in [`Operations::actions`].
        at: usize,
    },
    /// The request failed.
    Refused(Refusal),
}

impl Operations {
    /// Lists every recovery action of every operation.
    pub fn actions(&self) -> Vec<(OperationId, RecoveryVerb)> {
        match self {
            Self::Choice { list, .. } => {
                list.iter().flat_map(|one| one.modes.iter().map(|mode| (one.id, *mode))).collect()
            }
            Self::Requested { .. } | Self::Refused(_) => Vec::new(),
        }
    }
}

/// State of the plan that the footer or a popup shows.
#[derive(Clone, Debug)]
pub enum PlanStage {
    /// The plan was requested.
    Requested { id: u64, since: Moment },
    /// The plan awaits confirmation.
    Prompt(Box<Prompt>),
    /// The plan was confirmed and sent.
    Waiting { id: u64, since: Moment },
    /// The plan is out of date or not allowed, or the request failed.
    Refused(Refusal),
    /// The connection was lost during the apply, so its outcome is unknown.
    Unknown {
        /// The request id. Its reply may still arrive.
        id: u64,
        why: String,
    },
}

/// An apply request that awaits its reply.
#[derive(Clone, Debug)]
pub struct Pending {
    pub id: u64,
    pub edit: Edit,
}

/// The text field in the footer.
#[derive(Clone, Debug)]
pub enum Entry {
    /// A filter.
    Filter {
        text: String,
        /// The previous filter, restored on Esc.
        before: String,
    },
    /// A search in the logs.
    Search { text: String, before: String },
    /// A `:` command.
    Command { text: String },
    /// A new count for a group.
    Count { group: GroupId, text: String },
}

impl Popup {
    /// The scroll position, if the popup scrolls.
    pub const fn top_mut(&mut self) -> Option<&mut usize> {
        match self {
            Self::Help { top }
            | Self::Jobs { top }
            | Self::Detail { top, .. }
            | Self::Plan { top, .. }
            | Self::Release { top, .. }
            | Self::Invalid { top, .. }
            | Self::Trace { top, .. }
            | Self::Report { top, .. }
            | Self::Unloaded { top, .. }
            | Self::Pass { top, .. } => Some(top),
            Self::Operations(_) | Self::BackUp(_) | Self::WriteBack | Self::Quit => None,
        }
    }
}
