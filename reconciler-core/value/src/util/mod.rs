//! Helpers with no domain knowledge.

pub(crate) mod excerpt;
pub mod hex;
pub mod list;
pub mod tree;
