//! Internal: runs the full-screen console.
//!
//! It follows the Elm architecture. [`update::update`] applies a message to the state in `tui-model`
//! and returns commands, and `tui-view` draws that state. These are pure; all I/O is in [`runtime`]
//! and the `terminal` module. The driver is reached through the channels of `tui-model`, and is polled
//! through the protocol's queries.
//!
//! May depend on: `driver-protocol`, `reconciler-core`, `tui-kit`, `tui-model`, `tui-view`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod compat;
pub mod runtime;
mod terminal;
pub mod update;

#[doc(hidden)]
pub use runtime::backoff::Backoff;
#[doc(hidden)]
pub use runtime::run::run_with_resources;
pub use runtime::{error::ConsoleError, replay::replay, run::run};
