//! Internal: `levelhead systemd`, which manages a driver as a unit of systemd or launchd.
//!
//! May depend on: `checkpoint`, `driver-client`, `driver-config`, `driver-controller`,
//! `driver-documents`, `driver-event-loop`, `executor-kit`, `executor-os`, `executor-util`,
//! `reconciler-core`, `tui-session`, `tui-text`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod advice;
mod args;
mod cron;
mod files;
mod host_binaries;
mod install;
mod launchctl;
mod manager;
mod plist;
mod service;
pub mod standing;
mod status;
mod switch;
mod systemctl;
mod unit;

pub use args::SystemdVerb;
pub use host_binaries::add_host_binaries;
