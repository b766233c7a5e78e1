//! Finds the local processes that run from the working copy and have not loaded an edit.

mod code;
mod groups;
mod program;
mod walk;

pub use groups::{edited, edited_lines, programs};
pub use program::Program;
