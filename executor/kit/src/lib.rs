//! Internal: code that providers share.
//!
//! It has option readers, fence files, templates, network probes, the client for image registries
//! and the conformance suite.
//!
//! May depend on: `executor-os`, `executor-plugin`, `executor-secret`, `executor-util`,
//! `executor-volume`, `reconciler-model`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

pub mod conformance;
pub mod dns_label;
pub mod fence_file;
pub mod forward;
pub mod host_binaries;
pub mod image_locks;
pub mod interfaces;
pub mod ledger;
pub mod options;
pub mod pause;
pub mod probe;
pub mod program;
pub mod registry;
pub mod template;
pub mod token_bucket;
pub mod unique;
pub mod volumes;

pub use executor_os::executable;
