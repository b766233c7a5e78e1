//! Internal: the interface that a provider implements.
//!
//! May depend on: `executor-output`, `executor-secret`, `executor-util`, `executor-volume`,
//! `reconciler-model`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

#[doc(hidden)]
pub mod expelled;
pub mod gpus;
#[doc(hidden)]
pub mod journal_copy;
pub mod offer;
pub mod permit;
mod traits;

pub use traits::*;
