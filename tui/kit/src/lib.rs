//! Internal: the parts of the console that know nothing of its model.
//!
//! These are its key bindings, options, layout and colours.
//!
//! May depend on: `driver-protocol`, `reconciler-core`, `tui-text`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

pub mod key;
pub mod keymap;
pub mod options;
pub mod style;
