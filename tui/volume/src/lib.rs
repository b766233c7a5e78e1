//! Internal: the verbs of `levelhead volume`.
//!
//! May depend on: `driver-client`, `driver-controller`, `driver-data`, `driver-mailbox`,
//! `driver-planner`, `driver-protocol`, `executor-util`, `executor-volume`, `reconciler-core`,
//! `tui-change`, `tui-session`, `tui-text`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

pub mod volume;

use tui_change::{change, data_task, provider};
