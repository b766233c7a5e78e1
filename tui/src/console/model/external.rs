//! Programs that take over the terminal while the console waits, and their results.

use driver::view::{Edit, TraceView};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Program {
    /// A shell in this node, or in one node of this group.
    Shell(String),
    /// The user's editor, on a copy of the cluster file. Unless `fresh` is set, it continues an
    /// edit that was not applied.
    Editor { fresh: bool },
    /// Reads the trace of this operation, or of the latest. The console keeps the terminal.
    Trace(Option<String>),
}

/// The result of a program. A recording leaves out the file's content.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Finished {
    /// A message for the footer.
    Message(String),
    /// The trace that was asked for.
    Trace(Box<TraceView>),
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
