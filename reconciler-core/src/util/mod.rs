//! Helpers with no domain knowledge.

pub(crate) mod excerpt;
pub(crate) mod hex;
pub(crate) mod list;
