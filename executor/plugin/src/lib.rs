//! Internal: the traits that a provider implements, and the types that they use.
//!
//! The traits are at the root of the crate. Beside them are secrets, the output and logs of nodes,
//! volume archives, documents, placeholders and the agent's protocol.
//!
//! May depend on: `executor-os`, `reconciler-model`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

pub mod agent_api;
pub mod atomic_file;
pub mod boot_files;
mod compat;
pub mod disk;
pub mod documents;
pub mod duration;
pub mod gpus;
#[doc(hidden)]
pub mod journal_copy;
pub mod json_lines;
pub mod lock_file;
pub mod logs;
pub mod mutex;
pub mod offer;
pub mod output;
pub mod permit;
pub mod placeholder;
mod progress_bar;
pub mod secret;
mod traits;
pub mod upload;
pub mod user_command;
pub mod variables;
pub mod volume;
#[doc(hidden)]
pub mod watchdog;

pub use traits::*;
