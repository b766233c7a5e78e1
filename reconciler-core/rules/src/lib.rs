//! Internal: the rules that decide the next step of each node.
//!
//! Start with `reconcile/pass.rs`, and the table in `reconcile/node/rules.rs`. The crates for releases,
//! jobs and problems build on this one. They reach it only through the shape and the marks on records.
//!
//! May depend on: `reconciler-effect`, `reconciler-model`, `reconciler-placement`, `reconciler-spec`,
//! `reconciler-state`, `reconciler-value`.
#![no_std]
#![deny(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

extern crate alloc;

mod compat;
pub mod cost;
pub mod maintenance;
pub mod reconcile;
#[doc(hidden)]
pub mod standing_order;
pub mod supply;

use reconciler_effect::{effect, resource};
use reconciler_model::ownership;
use reconciler_placement as placement;
use reconciler_spec::desired;
use reconciler_state::{fold, observed, saga};
use reconciler_value::{hold, id, limits, money, redact, time, util};
