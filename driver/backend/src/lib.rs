//! Internal: what a driver is started with, above all its providers, each tied to the backend of its leases.
//!
//! May depend on: `checkpoint`, `driver-config`, `driver-documents`, `driver-protocol`,
//! `driver-sections`, `executor-plugin`, `executor-secret`, `executor-util`, `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

pub mod backend;
pub mod clock;
pub mod options;
