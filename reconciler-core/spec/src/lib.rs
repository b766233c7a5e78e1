//! Internal: the desired state of a run.
//!
//! May depend on: `reconciler-value`.
#![no_std]
#![deny(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod compat;
pub mod desired;
pub mod supply;

use reconciler_value::{canonical, hazard, id, limits, money, redact, time, util};
