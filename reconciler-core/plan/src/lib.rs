//! Internal: the decisions that look at a whole run.
//!
//! `plan` predicts a change, and `drift` lists the differences from the shape. `run` has the rules that
//! no single node could follow, such as an expiry, and `orphan` those for leases without a record.
//!
//! May depend on: `reconciler-effect`, `reconciler-job`, `reconciler-model`, `reconciler-placement`,
//! `reconciler-rules`, `reconciler-spec`, `reconciler-state`, `reconciler-value`.
#![no_std]
#![deny(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

extern crate alloc;

mod compat;
pub mod drift;
pub mod orphan;
pub mod plan;
pub mod run;

use reconciler_effect::{effect, resource};
use reconciler_job as job;
use reconciler_placement as placement;
use reconciler_rules::{cost, reconcile, supply};
use reconciler_spec::desired;
use reconciler_state::{fold, observed};
use reconciler_value::{canonical, hold, id, limits, redact, time, util};
