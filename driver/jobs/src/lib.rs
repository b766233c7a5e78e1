//! Internal: the driver's work on the nodes of jobs.
//!
//! `chores` fetches their outputs through a `transfer`, and starts or stops their rented machines. `deadlines`
//! and `idle_gpus` limit what those cost, and `results` writes the notes beside the results.
//!
//! May depend on: `driver-controller`, `driver-event-loop`, `driver-mailbox`, `driver-protocol`,
//! `driver-work`, `executor-plugin`, `executor-results`, `executor-secret`, `executor-util`,
//! `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, reason = "internal")]

mod chores;
mod deadlines;
pub mod feature;
pub mod idle_gpus;
mod node_stream;
pub mod results;
pub mod transfer;
mod uploads;
