//! Internal: the command line.
//!
//! Data goes to stdout and everything else to stderr. To add a verb, declare and dispatch it in
//! one file of `verbs/`, or in `commands/inspect/mod.rs` if it only shows a run. Describe it in
//! `tui/text/src/help.txt`, and implement it under `commands/`.
//!
//! May depend on: `checkpoint`, `driver-api`, `driver-client`, `driver-config`, `driver-controller`,
//! `driver-doctor`, `driver-event-loop`, `driver-import`, `driver-mailbox`, `driver-protocol`,
//! `driver-runtime`, `driver-sections`, `executor-agent`, `executor-files`, `executor-kit`,
//! `executor-logs`, `executor-os`, `executor-output`, `executor-plugin`, `executor-proxy`,
//! `executor-results`, `executor-secret`, `executor-source`, `executor-util`, `reconciler-core`,
//! `tui-change`, `tui-console`, `tui-dev`, `tui-journal`, `tui-kit`, `tui-model`, `tui-project`,
//! `tui-release`, `tui-server`, `tui-session`, `tui-systemd`, `tui-text`, `tui-volume`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod args;
mod commands;
mod interactive;
mod run;
mod verbs;

pub use run::{ServeHost, main};
use tui_change::change;
