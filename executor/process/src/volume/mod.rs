//! Declared volumes, which are directories.
//!
//! `directories` locates, manages and copies them, and `node` gives them to a process.

mod directories;
mod node;

pub(super) use directories::Directories;
pub(super) use node::{Attached, attach};
