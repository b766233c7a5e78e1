//! Internal: the console's key bindings, options, layout and colours. They know nothing of its model.
//!
//! May depend on: `driver-protocol`, `reconciler-core`, `tui-text`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

pub mod key;
pub mod keymap;
pub mod options;
pub mod style;
