//! Internal: the keys of the config file, the reader of its TOML, and its error reports.
//!
//! `driver-config` gives the values their meaning.
//!
//! May depend on: `executor-secret`, `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

pub mod diagnostics;
pub mod keys;
pub mod parse;
