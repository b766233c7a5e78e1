//! Rows that this version cannot read: which they are, and how to read on past them (R120).

use reconciler_core::{id::OperationId, redact::Redacted};

/// Which table an unreadable row is from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RowKind {
    /// A slot's record: the slot must be held (`record.unrecognised`).
    Record,
    /// A group's hold: the group must stay held.
    GroupHold,
    /// A group's update: it begins anew, with what serves then as what served before.
    Rollout,
    /// An open operation; named by its group, which must be held (R120).
    Operation,
    /// A step of an open operation; named by the operation's group, which must be held.
    Step,
    /// The lease on an open operation.
    Lease,
    /// What an attempt owns; named by its slot. A driver makes it anew from the record as it takes the run.
    Ownership,
    /// An event.
    Event,
}

/// A row that this version cannot read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unreadable {
    /// Which table.
    pub kind: RowKind,
    /// Its key as it stands there: the slot, the group, or the number.
    pub key: String,
    /// The operation that it is, or that it is part of.
    pub operation: Option<OperationId>,
    /// Why.
    pub why: Redacted,
}
