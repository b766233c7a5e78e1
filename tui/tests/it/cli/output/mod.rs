//! The text that commands print.

pub(crate) mod drift;
pub(crate) mod errors;
mod past;
pub(crate) mod plan_diff;
pub(crate) mod reports;
pub(crate) mod terminal;
pub(crate) mod usage;
