//! Internal: Linux primitives for processes, signals and ports.
//!
//! Their unsafe code is in [`sys`].
//!
//! May depend on: `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

pub mod descendants;
pub mod fd_limit;
pub mod identity;
pub mod ports;
pub mod sys;
pub mod tag;
