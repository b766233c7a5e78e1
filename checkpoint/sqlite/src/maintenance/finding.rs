//! The problems that verification finds, and their severity.

use reconciler_model::redact::Redacted;
use serde::Serialize;

/// The health of a journal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Integrity {
    /// No problems were found.
    Healthy,
    /// A driver can use it. The bad rows are history, or are checked against the providers before
    /// any action.
    Degraded,
    /// A driver refuses it, or must not use it.
    Unrecoverable,
}

impl Integrity {
    /// The stable name.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Healthy => "healthy",
            Self::Degraded => "degraded",
            Self::Unrecoverable => "unrecoverable",
        }
    }
}

/// One problem in a journal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Finding {
    /// Its severity.
    pub integrity: Integrity,
    /// The table, or `pages` or `schema`.
    pub place: &'static str,
    /// The row's raw key. Empty if the problem is not in a row.
    pub key: String,
    /// The problem and its consequence.
    pub what: Redacted,
}
