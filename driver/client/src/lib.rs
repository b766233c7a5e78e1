//! Internal: gives a front end its access to a run.
//!
//! A [`DriverClient`] reaches a driver in this process or in another one. [`Offline`] answers the same
//! questions from the journal while no driver runs.
//!
//! May depend on: `checkpoint`, `driver-api`, `driver-controller`, `driver-event-loop`,
//! `driver-gateway`, `driver-mailbox`, `driver-operations`, `driver-planner`, `driver-protocol`,
//! `executor-dispatch`, `executor-logs`, `executor-plugin`, `executor-secret`, `executor-util`,
//! `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod change;
mod compat;
mod connection;
mod exec;
mod inspected;
mod logs;
mod offline;
mod offline_backends;
mod offline_inspect;
mod offline_logs;
mod offline_operations;
mod offline_reads;
mod offline_source;
mod offline_supply;
mod reads;
mod released_change;
mod watcher;

pub use change::PlanError;
pub use connection::DriverClient;
pub use inspected::Inspected;
pub use logs::LogStream;
pub use offline::{Offline, OfflineError, events};
pub use offline_reads::events_after;
pub use offline_source::OfflineSource;
pub use watcher::Watcher;
