//! State of the log pane.

pub(crate) mod buffer;
pub(crate) mod pane;
pub(crate) mod source;
