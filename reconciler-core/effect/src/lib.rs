//! Internal: the effects that a driver asks of providers, with their results.
//!
//! `effect` has those of nodes, and `resource` those of volumes, networks and services. `checkpoint` and
//! `durable` say how far an effect has come.
//!
//! May depend on: `reconciler-spec`, `reconciler-value`.
#![no_std]
#![deny(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

extern crate alloc;
#[cfg(test)]
extern crate std;

pub mod checkpoint;
mod compat;
pub mod durable;
pub mod effect;
pub mod resource;

use reconciler_spec::desired;
use reconciler_value::{canonical, id, limits, money, redact, time, util};
