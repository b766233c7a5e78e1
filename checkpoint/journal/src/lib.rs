//! Internal: the contract that every store of the journal fulfils.
//!
//! - `model` has the stored types.
//! - `store` has the traits, and in `store::rules` the rules of a commit.
//! - `memory` is the simplest store, for tests and the simulator.
//!
//! May depend on: `reconciler-model`.
#![deny(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

pub mod memory;
pub mod model;
pub mod store;
