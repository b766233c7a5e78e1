//! Internal: the verbs that prepare a project for its first deploy.
//!
//! These are `init`, `import` and `host setup`. `lookup` finds the project for all verbs.
//!
//! May depend on: `checkpoint`, `driver-config`, `driver-import`, `driver-project`, `driver-sections`,
//! `executor-util`, `reconciler-core`, `tui-change`, `tui-release`, `tui-session`, `tui-text`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod engine_volumes;
pub mod host_setup;
pub mod import;
pub mod init;
pub mod lookup;
mod questions;
mod secrets_file;
