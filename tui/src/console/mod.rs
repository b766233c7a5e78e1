//! The console: a full-screen view of one run, in which counts are drafted, planned, confirmed and applied.
//!
//! Messages go in ([`message::Msg`]), [`update::update`] folds them into a [`model::Model`] and answers with
//! commands, [`view::draw`] paints the model. Those three are pure; `run` and `terminal` are all that touches
//! the outside. Not here: the driver behind [`link::ConsoleLink`].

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

pub(crate) use model::confirm::Ladder;
pub use model::{confirm::Confirmed, release::ConfirmedRelease};
pub(crate) use runtime::backoff::Backoff;
pub use runtime::{
    replay::replay,
    run::{ConsoleError, run},
};

#[doc(hidden)]
pub use crate::compat::console::*;
