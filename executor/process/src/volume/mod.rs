//! Declared volumes, which are directories.
//!
//! `directories` locates and manages them, `files` copies their content, and `node` gives them to a
//! process.

mod directories;
mod files;
mod node;

pub(super) use directories::Directories;
pub(super) use node::{Attached, attach};
