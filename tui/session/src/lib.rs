//! Internal: a verb's session with one run.
//!
//! It finds the run, reaches its driver and prints.
//!
//! May depend on: `checkpoint`, `driver-api`, `driver-client`, `driver-config`, `driver-controller`,
//! `driver-documents`, `driver-event-loop`, `driver-import`, `driver-mailbox`, `driver-protocol`,
//! `driver-relocation`, `driver-runtime`, `driver-sections`, `driver-server`, `executor-os`,
//! `executor-plugin`, `executor-secret`, `executor-util`, `reconciler-core`, `tui-kit`, `tui-model`,
//! `tui-text`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

pub mod absolute_path;
pub mod args;
pub mod attach;
pub mod background;
pub mod config_file;
pub mod context;
pub mod driver_gone;
pub mod known_runs;
pub mod launchd;
pub mod logging;
pub mod output;
pub mod ping;
pub mod project_file;
mod query;
mod remote;
pub mod remote_command;
pub mod renewal;
mod saved;
pub mod settings;
mod shared;
pub mod signals;
pub mod store;
pub mod systemd;
pub mod target;
pub mod token_error;
pub mod version;
