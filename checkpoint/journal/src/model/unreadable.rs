//! Rows that are corrupt, or that this version cannot parse.

use reconciler_model::{id::OperationId, redact::Redacted};

/// The table that an unreadable row is in.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RowKind {
    /// A slot's record. The slot must be held (`record.unrecognised`).
    Record,
    /// A group's hold. The group must stay held.
    GroupHold,
    /// A group's rollout. It restarts, with the nodes now serving as its rollback target.
    Rollout,
    /// An open operation, keyed by its group. The group must be held.
    Operation,
    /// A step of an open operation, keyed by the operation's group. The group must be held.
    Step,
    /// The lease on an open operation.
    Lease,
    /// An ownership row, keyed by its slot. The next driver rebuilds it from the record.
    Ownership,
    /// An event.
    Event,
}

/// A row that this version cannot read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unreadable {
    /// The table.
    pub kind: RowKind,
    /// The row's raw key: a slot, a group or a number.
    pub key: String,
    /// The operation that the row is or belongs to.
    pub operation: Option<OperationId>,
    /// The reason it cannot be read.
    pub why: Redacted,
}
