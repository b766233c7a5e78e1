//! Internal: wording that the command line shares with the console.
//!
//! May depend on: `driver-protocol`, `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

pub mod command_hint;
pub mod explain_rows;
pub mod headline;
pub mod help;
pub mod node_status;
pub mod quotes;
pub mod release_text;
pub mod report;
pub mod timeline;
pub mod usage_text;
