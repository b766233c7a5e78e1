//! Internal: the record of one node, as each fact changes it.
//!
//! `record` has the stages with all that an attempt remembers. `fold` has the changes, which go through
//! a `NodeUpdate`. Only `reconciler-state` makes one for a record of the observed state.
//!
//! May depend on: `reconciler-effect`, `reconciler-spec`, `reconciler-value`.
#![no_std]
#![deny(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod compat;
mod exit_text;
pub mod fold;
pub mod record;

use reconciler_effect::{checkpoint, effect};
use reconciler_spec::desired;
use reconciler_value::{hold, id, limits, money, redact, time, util};
