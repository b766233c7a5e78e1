//! Internal: keeps the secrets of nodes out of all text that is stored or shown.
//!
//! It reads their values, holds them in a type that cannot be printed, and redacts them.
//!
//! May depend on: `executor-agent-api`, `executor-util`, `reconciler-model`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod commands;
mod compat;
#[doc(hidden)]
pub mod credential;
#[doc(hidden)]
pub mod document;
mod history;
pub mod redact;
mod source;
pub mod variables;
mod vault;
mod versions;
#[doc(hidden)]
pub mod written;

pub use history::FILE as HISTORY_FILE;
pub use redact::{lines::Lines, matcher::Needles};
pub use source::Secret;
pub use vault::Shipped;
pub use vault::{Missing, SecretEnv, Secrets};
