//! Work that the console hands to the command line, such as a shell or a report, and its results.

use driver_protocol::{Edit, TraceView, history::PendingEdits};
use reconciler_core::id::ResourceName;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum Program {
    /// A shell in this node, or in one node of this group.
    Shell(String),
    /// `levelhead attach` for this node or group.
    Attach(String),
    /// Finds the edits to load. The console keeps the terminal.
    FindEdits,
    /// Takes the snapshots and builds the images of a deploy.
    Ship,
    /// The user's editor, on a copy of the cluster file. Unless `fresh` is set, it continues an
    /// edit that was not applied.
    Editor { fresh: bool },
    /// Reads the trace of this operation, or of the latest. The console keeps the terminal.
    Trace(Option<String>),
    /// Reads a report. The console keeps the terminal.
    Report(Report),
    /// Starts a backup of this volume. The console keeps the terminal.
    BackUp(ResourceName),
}

/// A text about the run that a `:` command shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum Report {
    /// The state of every optional feature in use.
    Info,
    Images,
    Maintenance,
    Metrics,
    Supply,
    Support,
}

impl Report {
    /// The report that a command shows. `None` for a subcommand that changes something.
    pub fn of(command: &str, arguments: &str) -> Option<Self> {
        Some(match (command, arguments) {
            ("info", _) => Self::Info,
            ("image", "" | "list" | "ls") => Self::Images,
            ("maintenance", "" | "status") => Self::Maintenance,
            ("metrics", "") => Self::Metrics,
            ("supply", "") => Self::Supply,
            ("support", "" | "preview") => Self::Support,
            _ => return None,
        })
    }
}

/// The state of one optional feature, in a few words.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct Brief {
    pub text: String,
    pub is_problem: bool,
}

/// The result of a program. A recording leaves out the file's content.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[doc(hidden)]
pub enum Finished {
    /// A message for the footer.
    Message(String),
    /// The trace that was asked for.
    Trace(Box<TraceView>),
    /// The report that was asked for.
    Report {
        title: String,
        lines: Vec<String>,
    },
    Fact(super::facts::Fact),
    /// The optional features, as earlier recordings have them.
    Features(Vec<Brief>),
    /// The edits to load.
    Found(PendingEdits),
    /// The working copy is ready to be deployed.
    Shipped {
        #[serde(skip)]
        edit: Option<Box<Edit>>,
        /// The lines that `up` prints before its plan.
        remarks: Vec<String>,
    },
    /// The lines in which `dev` says why it has not loaded a save. There are none at the next save.
    Unloaded(#[serde(skip)] Vec<String>),
    /// The edited file has these errors.
    Invalid(#[serde(skip)] Vec<String>),
    /// The edited file is valid.
    Edited {
        #[serde(skip)]
        edit: Option<Box<Edit>>,
        /// The changed lines in unified format.
        #[serde(skip)]
        diff: Vec<String>,
    },
}

/// True if `edit` deploys the working copy. Any other edit of the file comes from the editor's copy.
#[doc(hidden)]
pub fn is_deploy(edit: &Edit) -> bool {
    matches!(edit, Edit::File { shape, .. } if shape.origin().options.release.known_release.is_some())
}
