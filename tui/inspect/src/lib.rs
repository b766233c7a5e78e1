//! Internal: the verbs that show a run.
//!
//! Each has a file or a folder of its name. `tui/cli/src/verbs/inspect.rs` declares and dispatches them.
//!
//! May depend on: `checkpoint`, `driver-api`, `driver-client`, `driver-config`, `driver-controller`,
//! `driver-doctor`, `driver-event-loop`, `driver-mailbox`, `driver-protocol`, `driver-sections`,
//! `executor-logs`, `executor-output`, `executor-plugin`, `executor-secret`, `executor-util`,
//! `reconciler-core`, `tui-change`, `tui-release`, `tui-server`, `tui-session`, `tui-text`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

pub mod doctor;
pub mod events;
pub mod explain;
pub mod explain_past;
pub mod export;
pub mod logs;
pub mod metrics;
pub mod offers;
pub mod port;
mod provider_test;
pub mod status;
pub mod status_all;
pub mod support;
pub mod top;
pub mod trace;
pub mod watch;
pub mod without;
