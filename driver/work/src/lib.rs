//! Internal: the runner for all work beside the steps of nodes, such as backups.
//!
//! ```text
//! state ─▶ Work::due ─▶ journal ─▶ permit ─▶ Work::start ─▶ task ─▶ Work::fold ─▶ state
//! ```
//!
//! A kind of work implements [`Work`], and is registered with the [`Runner`]. It has no task, timer
//! or message of its own. `lane` runs one kind.
//!
//! May depend on: `executor-plugin`, `executor-util`, `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod lane;
mod runner;
#[cfg(test)]
mod tests;
mod work;

pub use runner::Runner;
pub use work::{Basis, Driver, Due, Failure, Mark, Task, Wake, Work};
