//! Internal: the observed state of a run, which only the fold changes.
//!
//! The fields of the state are private to this crate, and no method lends a record or a group
//! mutably. The crates above it can therefore change the state only by folding.
//!
//! May depend on: `reconciler-effect`, `reconciler-node`, `reconciler-spec`, `reconciler-value`.
#![no_std]
#![deny(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

extern crate alloc;
#[cfg(test)]
extern crate std;

#[doc(hidden)]
pub mod certificate;
mod compat;
pub mod fold;
pub mod observed;
#[doc(hidden)]
pub mod run_record;
pub mod saga;

use reconciler_effect::{checkpoint, effect, resource};
use reconciler_spec::desired;
use reconciler_spec::supply;
use reconciler_value::{hold, id, limits, money, redact, time, util};
