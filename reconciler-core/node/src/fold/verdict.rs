//! The result of folding a fact.

/// The result of folding a fact.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use = "a stale or illegal fact is worth counting"]
pub enum Verdict {
    /// The observed state changed.
    Applied,
    /// The fact contained nothing new.
    Unchanged,
    /// The fact is about an attempt, step or session that has ended.
    Stale,
    /// The fact contradicts the record, and was ignored.
    Illegal,
}
