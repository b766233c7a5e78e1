//! Internal: the reconcile loop for programs that do their own I/O.
//!
//! `passes` decides and folds. `manager` adds inspections and a saved form to that, and
//! `node_manager` limits it to one node.
//!
//! May depend on: `reconciler-effect`, `reconciler-rules`, `reconciler-spec`, `reconciler-state`,
//! `reconciler-value`.
#![no_std]
#![deny(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

extern crate alloc;

pub mod manager;
pub mod node_manager;
mod passes;

use reconciler_effect::effect;
use reconciler_rules::reconcile;
use reconciler_spec::desired;
use reconciler_state::{fold, observed};
use reconciler_value::{hold, id, limits, redact, time, util};
