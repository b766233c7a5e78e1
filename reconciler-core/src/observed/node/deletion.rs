//! A deletion under way, and why it is.

use serde::{Deserialize, Serialize};

use crate::time::Timestamp;

/// Why an attempt is being deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DeleteReason {
    /// The slot is no longer wanted.
    Undesired,
    /// Another revision is wanted.
    Replaced,
    /// It failed.
    Failed,
    /// Its workload ended, and is to run again from the start.
    Rerun,
    /// It is there again although another attempt took its place.
    Superseded,
}

/// A deletion under way; never cancelled (D8).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deletion {
    /// Why.
    pub reason: DeleteReason,
    /// Since when.
    pub since: Timestamp,
}
