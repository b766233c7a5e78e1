//! Internal: the data that outlives the containers of the `docker` provider.
//!
//! - `volume`: declared volumes.
//! - `data`: the volumes of a slot.
//! - `written`: the files that containers write outside their mounts.
//!
//! Their functions take the provider's [`Storage`].
//!
//! May depend on: `executor-docker-engine`, `executor-kit`, `executor-os`, `executor-plugin`,
//! `executor-util`, `executor-volume`, `reconciler-model`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

pub mod data;
mod storage;
pub mod volume;
pub mod written;

pub use storage::{NodeDefaults, Storage};
