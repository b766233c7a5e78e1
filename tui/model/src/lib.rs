//! Internal: the state of the console.
//!
//! `model` is that state, which `tui-view` draws. `message` has the inputs that change it, and
//! `connection` the channels to a driver. It performs no I/O.
//!
//! May depend on: `driver-protocol`, `reconciler-core`, `tui-kit`, `tui-text`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod compat;
pub mod completion;
pub mod connection;
pub mod message;
pub mod model;
