//! The deletion of an attempt, and its reason.

use crate::time::Timestamp;
use serde::{Deserialize, Serialize};

/// Why an attempt is being deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DeleteReason {
    /// The slot is no longer desired.
    Undesired,
    /// The group has another revision.
    Replaced,
    /// The attempt failed.
    Failed,
    /// The workload has exited and must run again from the start.
    Rerun,
    /// The attempt reappeared after another one replaced it.
    Superseded,
}

/// A deletion in progress. It is never cancelled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deletion {
    /// Why the attempt is being deleted.
    pub reason: DeleteReason,
    /// When the deletion began.
    pub since: Timestamp,
}

impl DeleteReason {
    /// A description for display.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Undesired => "no longer needed",
            Self::Replaced => "replaced by another revision",
            Self::Failed => "it failed",
            Self::Rerun => "it will run again",
            Self::Superseded => "superseded by a newer attempt",
        }
    }
}
