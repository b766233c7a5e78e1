//! Internal: the command line.
//!
//! Data goes to stdout and everything else to stderr. To add a verb, declare and dispatch it in
//! one file of `verbs/`, and describe it in `tui/text/src/help.txt`. Implement it under `commands/`, or in
//! `tui-inspect` if it only shows a run. `interactive` connects the console to a run.
//!
//! May depend on: `checkpoint`, `driver-api`, `driver-client`, `driver-config`, `driver-controller`,
//! `driver-event-loop`, `driver-hosts`, `driver-import`, `driver-mailbox`, `driver-protocol`,
//! `driver-sections`, `executor-kit`, `executor-os`, `executor-plugin`, `executor-results`,
//! `executor-secret`, `executor-util`, `reconciler-core`, `tui-change`, `tui-console`, `tui-daemon`,
//! `tui-dev`, `tui-exec`, `tui-inspect`, `tui-journal`, `tui-kit`, `tui-model`, `tui-project`,
//! `tui-release`, `tui-server`, `tui-session`, `tui-systemd`, `tui-text`, `tui-volume`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod args;
mod commands;
mod interactive;
mod run;
mod verbs;

pub use run::{ServeHost, main};
