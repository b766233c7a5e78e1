//! Internal: the parts of `levelhead dev` that need no driver.
//!
//! - `selection` finds the groups to start.
//! - `index` knows the watched files, and `watcher` reports each save of them once.
//!
//! May depend on: `executor-proxy`, `executor-source`, `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod index;
pub mod selection;
#[cfg(test)]
mod tests;
mod watcher;

pub use index::Scope;
pub use watcher::{WatchError, Watcher};
