//! Internal: the stored types, the traits of a store, and the stores in `SQLite` and in memory.
//!
//! May depend on: `checkpoint-os`, `reconciler-model`.
#![deny(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

pub mod compat;
pub mod local;
pub mod memory;
pub mod model;
pub mod sqlite;
pub mod store;
