//! Applies messages to the model and returns commands. Performs no I/O and never fails.

pub(crate) mod change;
mod command;
mod dispatch;
mod explain;
mod focus;
mod history;
pub(crate) mod input;
mod link;
mod popup;

pub(crate) use dispatch::show;
pub use dispatch::update;
