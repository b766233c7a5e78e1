//! Internal: turns the schedules of a config file into times.
//!
//! [`cron`] has the patterns of jobs and backups, and [`Calendar`] the maintenance windows. Both use the
//! system's time zone database, which the core cannot read.
//!
//! May depend on: `driver-syntax`, `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

pub mod cron;
mod windows;

pub use windows::{Calendar, local_zone, timezone};
