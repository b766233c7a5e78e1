//! Terminal modes, input and signals. No other module uses crossterm.

mod clipboard;
mod guard;
mod input;
mod signals;

pub(crate) use clipboard::COPY_MAX;
pub(crate) use guard::{Screen, guarded};
pub(crate) use input::{Input, KeyEvent};
pub(crate) use signals::{Caught, Signals};
