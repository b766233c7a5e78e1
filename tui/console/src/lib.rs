//! Internal: the full-screen console, for watching a run and changing it.
//!
//! It follows the Elm architecture. [`update::update`] applies a [`message::Msg`] to the
//! [`model::Model`] and returns commands, and [`view::draw`] renders the model. These are pure; all
//! I/O is in [`runtime`] and the `terminal` module. The driver is reached through a
//! [`runtime::connection::ConsoleLink`], and is polled through the protocol's queries.
//!
//! May depend on: `driver-protocol`, `reconciler-core`, `tui-kit`, `tui-text`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod compat;
mod completion;
pub mod message;
pub mod model;
pub mod runtime;
mod terminal;
pub mod update;
pub mod view;

#[doc(hidden)]
pub use model::confirm::Confirmation;
pub use model::{confirm::Confirmed, release::ConfirmedRelease};
#[doc(hidden)]
pub use runtime::backoff::Backoff;
#[doc(hidden)]
pub use runtime::run::run_with_resources;
pub use runtime::{error::ConsoleError, replay::replay, run::run};
pub use tui_kit::{key, keymap, options, style};
