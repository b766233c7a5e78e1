//! The front end of Levelhead as a library, so that its parts can be tested without a terminal.

pub mod cli;
pub mod command_hint;
mod compat;
pub mod console;
mod explain_rows;
mod node_status;

#[doc(hidden)]
pub use crate::compat::root::*;
