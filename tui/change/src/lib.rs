//! Internal: takes a change from its plan to its result.
//!
//! It shows the plan, asks for confirmation, applies it and waits.
//!
//! It also has the checks and the text that this flow shares with `plan`, `provider` and `status`.
//!
//! May depend on: `checkpoint`, `driver-api`, `driver-client`, `driver-config`,
//! `driver-controller`, `driver-data`, `driver-doctor`, `driver-event-loop`, `driver-gateway`,
//! `driver-mailbox`, `driver-protocol`, `executor-dispatch`, `executor-plugin`, `executor-secret`,
//! `executor-util`, `reconciler-core`, `tui-release`, `tui-server`, `tui-session`, `tui-text`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

pub mod change;
pub mod data_task;
pub mod offers;
pub mod other_folder;
pub mod plan;
pub mod provider;
pub mod status_text;
mod volumes;
