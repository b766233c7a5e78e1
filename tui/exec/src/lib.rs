//! Internal: the verbs that run a command in a node.
//!
//! `exec` does so in a running node, and `run GROUP -- COMMAND` in a new one. `cp` and `port --forward`
//! send their bytes through such a command, and `attach` connects to the node's own.
//!
//! May depend on: `driver-api`, `driver-client`, `driver-controller`, `driver-mailbox`,
//! `driver-protocol`, `driver-sections`, `executor-kit`, `executor-os`, `executor-plugin`,
//! `executor-results`, `executor-secret`, `executor-source`, `executor-util`, `reconciler-core`,
//! `tui-release`, `tui-session`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod all;
pub mod attach;
mod command;
pub mod copy;
pub mod driver_pod;
pub mod forward;
pub mod on_node;
mod one;
pub mod one_off;
mod terminal;

pub use command::{Exec, run};
pub use one::shell;
