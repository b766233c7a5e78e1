//! A request to run a command in a node.

use executor::plugin::TerminalSize;
use serde::{Deserialize, Serialize};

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
