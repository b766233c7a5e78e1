//! Internal: defines the syntax of the config file.
//!
//! `keys` declares every key, `parse` reads the TOML with its locations, and `diagnostics` renders
//! the errors. `driver-sections` gives the values their meaning.
//!
//! May depend on: `executor-secret`, `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

pub mod diagnostics;
pub mod keys;
pub mod parse;
