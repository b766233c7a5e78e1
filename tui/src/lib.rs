//! Levelhead's command line and console. They are a library so that they can be tested without a
//! terminal, and so that a custom binary can run them with its own providers.

pub mod cli;
pub mod command_hint;
mod compat;
pub mod console;
mod explain_rows;
mod node_status;
mod timeline;
mod usage_text;

#[doc(hidden)]
pub use crate::compat::root::*;
