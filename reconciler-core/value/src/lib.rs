//! Internal: the small values that the whole core shares, such as ids, times or amounts of money.
//!
//! May depend on: no other crate of the workspace.
#![no_std]
#![deny(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

extern crate alloc;
#[cfg(any(test, feature = "std"))]
extern crate std;

pub mod canonical;
pub mod hazard;
pub mod hold;
pub mod id;
pub mod limits;
pub mod money;
pub mod redact;
#[cfg(feature = "std")]
mod system_time;
pub mod time;
pub mod util;
