//! Internal: small utilities that need no provider, such as atomic files or locks.
//!
//! May depend on: `executor-os`, `reconciler-model`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

pub mod atomic_file;
pub mod boot_files;
pub mod deadline_map;
pub mod disk;
pub mod documents;
pub mod duration;
pub mod error;
pub mod json;
pub mod json_lines;
pub mod lock_file;
pub mod mutex;
pub mod placeholder;
pub mod progress_bar;
pub mod ring;
pub mod task;
pub mod upload;
pub mod user_command;
pub mod watchdog;
