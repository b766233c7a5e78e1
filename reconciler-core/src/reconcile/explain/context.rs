//! The value of a fact in an explanation.

use alloc::string::String;

use crate::time::Timestamp;

/// The value of a fact in an [`Explanation`](super::node::Explanation).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Known {
    /// Text.
    Text(String),
    /// A number.
    Count(u64),
    /// A point in time.
    At(Timestamp),
}
