//! State of the log pane.

#[doc(hidden)]
pub mod buffer;
pub(crate) mod pane;
#[doc(hidden)]
pub mod source;
