//! Renders the model at any screen size. Performs no I/O.

mod help;
mod holds;
mod jobs;
mod operations;
mod outcome;
mod paint;
pub(crate) mod panes;
mod pass;
mod plan;
mod popup;
mod release;
mod replay;
mod screen;
mod table;
mod trace;

pub(crate) use panes::header::due as header_due;
pub(crate) use popup::{size as popup_size, text as popup_text};
pub(crate) use replay::{Playback, bar as replay_bar};
pub use screen::draw;
pub(crate) use table::details_text;
