//! A condition that a provider reports for the user to see.

use reconciler_model::{drift::DriftKind, id::LogicalNodeId, observed::LeaseId};
use serde::{Deserialize, Serialize};

/// A condition of one node that changes no decision, such as a failing container health check.
///
/// `status`, `explain` and `plan` show it as drift. Its texts must be free of secrets and control
/// characters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Warning {
    /// The slot of the node.
    pub slot: LogicalNodeId,
    /// The lease of the node. The warning is dropped when the slot no longer has this lease.
    pub lease: LeaseId,
    /// `Unhealthy` is shown for each slot, and any other kind once for the group.
    pub kind: DriftKind,
    /// The problem, and how to fix it.
    pub reason: String,
    /// The expected value.
    pub expected: String,
    /// The observed value.
    pub found: String,
    /// Set if it reports files in a release, and is no drift.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub written: Option<super::Written>,
    #[doc(hidden)]
    #[serde(skip)]
    pub non_exhaustive: (),
}

impl Warning {
    /// A warning with empty texts.
    pub fn new(slot: LogicalNodeId, lease: LeaseId, kind: DriftKind) -> Self {
        let (reason, expected, found) = (String::new(), String::new(), String::new());
        Self { slot, lease, kind, reason, expected, found, written: None, non_exhaustive: () }
    }
}
