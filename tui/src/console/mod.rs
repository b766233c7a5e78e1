//! The full-screen console, for watching a run and for planning and applying changes to it.
//!
//! It follows the Elm architecture. [`update::update`] applies a [`message::Msg`] to the
//! [`model::Model`] and returns commands, and [`view::draw`] renders the model. These are pure; all
//! I/O is in [`runtime`] and the `terminal` module. The driver is reached through a
//! [`runtime::connection::ConsoleLink`].

pub mod key;
pub mod keymap;
pub mod message;
pub mod model;
pub mod options;
pub mod runtime;
pub mod style;
mod terminal;
pub mod update;
pub mod view;

pub(crate) use model::confirm::Confirmation;
pub use model::{confirm::Confirmed, release::ConfirmedRelease};
pub(crate) use runtime::{backoff::Backoff, run::run_with_resources};
pub use runtime::{error::ConsoleError, replay::replay, run::run};

#[doc(hidden)]
pub use crate::compat::console::*;
