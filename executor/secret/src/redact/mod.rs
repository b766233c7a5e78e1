//! Removes secret values from text.

pub(crate) mod encodings;
pub(crate) mod lines;
pub mod log_tail;
pub(crate) mod matcher;
pub(crate) mod reports;
pub(crate) mod scan;
pub mod stream;
mod traceback;
