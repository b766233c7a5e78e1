//! Internal: the way to an event loop in the same process.
//!
//! A [`handle::Handle`] sends the loop a [`message::Message`], and reads the snapshots that it publishes.
//! Calls that need no decision, such as `exec`, `logs` and `usage`, go from the handle to the providers.
//!
//! May depend on: `checkpoint`, `driver-config`, `driver-controller`, `driver-planner`,
//! `driver-protocol`, `driver-sections`, `executor-agent`, `executor-dispatch`, `executor-logs`,
//! `executor-plugin`, `executor-secret`, `executor-util`, `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

pub mod agent;
pub mod attach;
pub mod doctor;
pub mod drivers;
pub mod exec;
pub mod handle;
mod images;
pub mod logs;
pub mod message;
mod one_off;
pub mod reading;
mod released;
pub mod traces;
pub mod usage;
