//! Internal: the desired state, effects, and the values that the whole core shares.
//!
//! May depend on: no other crate of the workspace.
#![no_std]
#![deny(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

extern crate alloc;
#[cfg(test)]
extern crate std;

pub mod canonical;
pub mod checkpoint;
mod compat;
pub mod desired;
pub mod durable;
pub mod effect;
pub mod hold;
pub mod id;
pub mod limits;
pub mod money;
pub mod redact;
pub mod resource;
pub mod supply;
pub mod time;
pub mod util;
