//! Internal: reports about jobs. `plan` has the notes of a plan, and `results` writes those
//! beside the results.
//!
//! May depend on: `driver-protocol`, `executor-plugin`, `executor-secret`, `executor-util`,
//! `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, reason = "internal")]

pub mod plan;
pub mod results;
