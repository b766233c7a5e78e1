//! Internal: writes the notes beside the results of a job.
//!
//! May depend on: `driver-protocol`, `executor-plugin`, `executor-secret`, `executor-util`,
//! `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, reason = "internal")]

pub mod results;
