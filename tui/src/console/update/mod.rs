//! The fold of the console: a message changes the model and yields commands. Pure, and total.

pub(crate) mod change;
mod command;
mod dispatch;
mod explain;
mod focus;
mod history;
pub(crate) mod input;
mod link;
mod popup;

pub(crate) use change::count::bounded;
pub(crate) use command::candidates;
pub use dispatch::update;
