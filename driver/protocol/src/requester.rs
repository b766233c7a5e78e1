//! The origin of a requested change.

use checkpoint::model::record::ShapeSource;
use serde::{Deserialize, Serialize};

/// The user and front end that request a change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Requester {
    /// The front end that the request came through.
    pub face: Frontend,
    /// A user name, or a description of the driver's own reason.
    pub who: String,
    /// The text typed as confirmation: `yes`, or the name that a guardrail requires.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub typed: Option<String>,
}

/// The front end that a change comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Frontend {
    /// The watched config file.
    File,
    /// The console.
    Console,
    /// The command line.
    Cli,
    /// The driver itself, such as when it rolls back a failed update.
    Driver,
}

impl From<Frontend> for ShapeSource {
    fn from(face: Frontend) -> Self {
        match face {
            Frontend::File => Self::File,
            Frontend::Console => Self::Console,
            Frontend::Cli => Self::Cli,
            Frontend::Driver => Self::Driver,
        }
    }
}
