//! The text that commands print.

pub(crate) mod drift;
pub(crate) mod errors;
pub(crate) mod plan_diff;
pub(crate) mod reports;
pub(crate) mod terminal;
