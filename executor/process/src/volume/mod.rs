//! Declared volumes, which are directories.
//!
//! `directories` locates, manages and copies them, `node` gives them to a process, and `writers` pauses
//! the processes that have one.

mod directories;
mod node;
mod writers;

pub(super) use directories::Directories;
pub(super) use node::{Attached, attach};
