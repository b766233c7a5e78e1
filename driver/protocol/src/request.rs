//! Requests to a driver, their responses, and the kinds of refusal.

use executor_plugin::TerminalSize;
use reconciler_core::{
    id::{AttemptOrdinal, LogicalNodeId, PlanHash},
    time::Millis,
};
use serde::{Deserialize, Serialize};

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
    /// Runs it in a new node of the group `subject`, which has this long to start.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub new_node_within: Option<Millis>,
    /// In place of a command, Levelhead passes connections on to this port of the node.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub forward_to: Option<u16>,
    /// In place of a command, the streams are those of the workload's own terminal.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub attach: bool,
}

impl ExecRequest {
    /// As `forward_to`, it stands for the first port that the node declares.
    #[doc(hidden)]
    pub const FIRST_PORT: u16 = 0;

    /// A command without a terminal.
    pub const fn new(subject: String, command: Vec<String>, who: String) -> Self {
        Self {
            subject,
            command,
            terminal: None,
            term: None,
            who,
            new_node_within: None,
            forward_to: None,
            attach: false,
        }
    }
}
