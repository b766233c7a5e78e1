//! Internal: the small values that the whole core shares, such as ids, times or amounts of money.
//!
//! May depend on: no other crate of the workspace.
#![no_std]
#![deny(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

extern crate alloc;
#[cfg(test)]
extern crate std;

pub mod canonical;
pub mod hold;
pub mod id;
pub mod limits;
pub mod money;
pub mod redact;
pub mod time;
pub mod util;
