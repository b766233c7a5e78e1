//! State of the log pane.

#[doc(hidden)]
pub mod buffer;
pub mod pane;
mod record;
#[doc(hidden)]
pub mod source;
