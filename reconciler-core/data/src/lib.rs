//! Internal: the rules for tasks on data, such as a backup, a restore or a move.
//!
//! May depend on: `reconciler-effect`, `reconciler-placement`, `reconciler-plan`, `reconciler-release`,
//! `reconciler-rules`, `reconciler-spec`, `reconciler-state`, `reconciler-value`.
#![no_std]
#![deny(clippy::indexing_slicing, clippy::arithmetic_side_effects)]
#![allow(missing_docs, reason = "internal")]

extern crate alloc;

pub mod backup;
pub mod data_task;
pub mod volume_move;

use reconciler_effect::resource;
use reconciler_placement as placement;
use reconciler_plan::plan;
use reconciler_release as release;
use reconciler_rules::reconcile;
use reconciler_spec::desired;
use reconciler_state::{observed, run_record};
use reconciler_value::{id, redact, time};
