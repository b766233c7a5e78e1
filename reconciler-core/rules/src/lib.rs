//! Internal: the rules that decide the next step of each node, and its placement and cost.
//!
//! May depend on: `reconciler-effect`, `reconciler-model`, `reconciler-spec`, `reconciler-state`,
//! `reconciler-value`.
#![no_std]
#![deny(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

extern crate alloc;

mod compat;
pub mod cost;
#[doc(hidden)]
pub mod expulsion;
#[doc(hidden)]
pub mod job;
pub mod maintenance;
pub mod node_manager;
pub mod placement;
#[doc(hidden)]
pub mod problem;
pub mod reconcile;
#[doc(hidden)]
pub mod release;
#[doc(hidden)]
pub mod standing_order;
pub mod supply;

use reconciler_effect::{effect, resource};
use reconciler_model::ownership;
use reconciler_spec::desired;
use reconciler_state::{fold, observed, run_record, saga};
use reconciler_value::{hold, id, limits, money, redact, time, util};
