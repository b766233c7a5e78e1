//! Internal: draws the state of the console, at any screen size.
//!
//! It performs no I/O.
//!
//! May depend on: `driver-protocol`, `reconciler-core`, `tui-kit`, `tui-model`, `tui-text`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod draft;
mod help;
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

pub use panes::{fleet::count_button_at, tabs::tab_at};
pub use popup::{size as popup_size, text as popup_text};
pub use replay::{Playback, bar as replay_bar};
pub use screen::draw;
pub use table::details_text;
