//! Internal: tests a provider or a server for `levelhead doctor`.
//!
//! ```text
//! call ─▶ admission ─▶ record in the journal ─▶ suite ─▶ nodes confirmed gone ─▶ record removed
//! ```
//!
//! The suite's nodes belong to a run of their own, which only the `record` names. A driver that finds
//! a record at its start never resumes the suite. It destroys the nodes.
//!
//! `server_gaps` and `firewall` find what a server lacks, for `doctor`, `up` and `host setup`.
//!
//! May depend on: `checkpoint`, `driver-backend`, `driver-event-loop`, `driver-mailbox`,
//! `driver-protocol`, `driver-sections`, `driver-work`, `executor-kit`, `executor-plugin`,
//! `executor-util`, `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod admission;
pub mod feature;
pub mod firewall;
mod record;
pub mod server_gaps;
mod task;
mod unjournaled;
mod work;

pub use admission::LiveRun;
pub use record::open_tests;
pub use unjournaled::{destroy_abandoned, run_without_journal};
