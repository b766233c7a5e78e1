//! Requests to a driver, and their responses and refusals.

use std::collections::BTreeMap;

use executor_plugin::TerminalSize;
use reconciler_core::{
    desired::ClusterShape,
    id::{AttemptOrdinal, Generation, GroupId, LogicalNodeId, OperationId, PlanHash},
};
use serde::{Deserialize, Serialize};

use super::plan::model::PlanView;

/// A requested change to a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "edit", rename_all = "kebab-case")]
pub enum Edit {
    /// Changes nothing, and plans the work needed to reach the live shape.
    None,
    /// Scales groups.
    Counts {
        /// The new node count of each group.
        counts: BTreeMap<GroupId, u32>,
    },
    /// Applies the config file. Its counts override earlier scaling.
    File {
        /// The shape that the file declares.
        shape: Box<ClusterShape>,
        /// The digest of the file, to detect a change between plan and apply.
        digest: String,
    },
    /// Destroys all nodes.
    Down,
    /// Stops the workloads of groups or slots, and keeps their leases.
    Stop {
        /// Groups and slots by name.
        subjects: Vec<String>,
    },
    /// Starts stopped groups or slots.
    Start {
        /// Groups and slots by name.
        subjects: Vec<String>,
    },
    /// Restarts groups or slots in place, one node at a time per group. With the subject
    /// [`Edit::ROLLING`], replaces the nodes of groups through an update instead.
    Restart {
        /// Groups and slots by name.
        subjects: Vec<String>,
    },
    /// Runs jobs again, with a new attempt for each node.
    Run {
        /// The groups.
        groups: Vec<GroupId>,
    },
    /// Rolls back the update in progress to the previous revision.
    Rollback {
        /// The groups.
        groups: Vec<GroupId>,
    },
    /// Pauses updates.
    Pause {
        /// The groups.
        groups: Vec<GroupId>,
    },
    /// Resumes paused updates.
    Resume {
        /// The groups.
        groups: Vec<GroupId>,
    },
    /// Resumes, rolls back or closes an open operation.
    Recover {
        /// The operation's ID.
        operation: OperationId,
        /// The action to take.
        verb: RecoveryVerb,
    },
    /// Removes groups and destroys their nodes.
    Remove {
        /// The groups.
        groups: Vec<GroupId>,
    },
}

impl Edit {
    /// The subject that turns [`Self::Restart`] into a rolling restart. No group or slot can have
    /// this name, so a driver that does not know it refuses the edit.
    pub const ROLLING: &str = "--rolling";

    /// The groups that this edit replaces through an update, if it is a rolling restart.
    pub fn rolling_subjects(&self) -> Option<Vec<&str>> {
        let Self::Restart { subjects } = self else { return None };
        let names = subjects.iter().map(String::as_str);
        let names: Vec<&str> = names.filter(|name| *name != Self::ROLLING).collect();
        (names.len() < subjects.len()).then_some(names)
    }
}

/// A recovery action for an open operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RecoveryVerb {
    /// Releases its holds and continues it in its current direction.
    Resume,
    /// Rolls its group back to the state before the operation.
    Rollback,
    /// Releases its holds and closes it. Remaining work is planned again.
    Release,
}

impl RecoveryVerb {
    /// All actions.
    pub const ALL: [Self; 3] = [Self::Resume, Self::Rollback, Self::Release];

    /// Returns the name used on the command line.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Resume => "resume",
            Self::Rollback => "rollback",
            Self::Release => "release",
        }
    }
}

/// The category of a refusal. It determines the CLI's exit status, given in parentheses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RefusalKind {
    /// The request is invalid (65).
    Invalid,
    /// The confirmation is stale or was already used (70).
    Stale,
    /// A policy or the fence forbids the request (71).
    Forbidden,
    /// The journal failed (66).
    Journal,
    /// The driver is shutting down or has stopped (69).
    Unavailable,
    /// The driver is overloaded. A retry may succeed (69).
    Busy,
}

/// A refused request. Nothing was changed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{message}")]
pub struct Refusal {
    /// The category.
    pub kind: RefusalKind,
    /// The error message, in lower case without a full stop.
    pub message: String,
    /// The changes since the plan was made, one line each.
    pub moved: Vec<String>,
    /// A suggested fix.
    pub hint: Option<String>,
}

/// The result of applying a change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AcceptedView {
    /// The new live generation.
    pub generation: Generation,
    /// The plan that was applied, if it differs from the one that the user saw.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan: Option<Box<PlanView>>,
}

/// The latest workload output that an agent reported.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutputView {
    /// The slot.
    pub slot: LogicalNodeId,
    /// The attempt that produced the output.
    pub attempt: AttemptOrdinal,
    /// The last lines, at most 4 KiB, with known secrets redacted.
    pub lines: Vec<String>,
}

/// The preview or result of releasing a hold.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReleaseView {
    /// The slot or group.
    pub subject: String,
    /// The holds that are released.
    pub holds: Vec<String>,
    /// The results of a fresh inspection.
    pub seen: Vec<String>,
    /// The hash that confirms the release.
    pub hash: PlanHash,
    /// True if the release was performed, false for a preview.
    pub released: bool,
}

/// A command to run in a node.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct ExecRequest {
    /// A slot, or a group of which one running node is chosen.
    pub subject: String,
    /// The program and its arguments. If it is empty, a shell is opened.
    #[serde(default)]
    pub command: Vec<String>,
    /// The size of the terminal to give it, or `None` for pipes.
    #[serde(default)]
    pub terminal: Option<TerminalSize>,
    /// The value of `TERM`, for a command with a terminal.
    #[serde(default)]
    pub term: Option<String>,
    /// The user's name, for the event.
    pub who: String,
}

impl ExecRequest {
    /// A command without a terminal.
    pub const fn new(subject: String, command: Vec<String>, who: String) -> Self {
        Self { subject, command, terminal: None, term: None, who }
    }
}
