//! Internal: the one list of problems that every report of a run shows.
//!
//! It is behind `status`, the console, the metrics and `[notify]`.
//! [`present`] derives it from the state. A [`Watch`] decides when a problem has lasted long enough to be
//! reported, and when it has ended. A reported problem stays while its subject has not been measured,
//! so a new driver neither ends nor repeats it.
//!
//! May depend on: `reconciler-effect`, `reconciler-job`, `reconciler-model`, `reconciler-placement`,
//! `reconciler-rules`, `reconciler-spec`, `reconciler-state`, `reconciler-value`.
#![no_std]
#![deny(clippy::indexing_slicing, clippy::arithmetic_side_effects)]
#![allow(missing_docs, reason = "internal")]

extern crate alloc;

mod data_tasks;
mod exposure;
mod machines;
mod outputs;
mod returns;
mod schedules;
mod services;
mod survey;
mod watch;

pub use exposure::{exposures, guarded_services};
pub use machines::{is_isolated, is_site_down};
pub use survey::present;
pub use watch::{Change, Watch};

pub use crate::desired::problem::{Problem, ProblemKind};

use reconciler_job as job;
use reconciler_placement::expulsion;
pub use reconciler_placement::watched_machines;
use reconciler_rules::reconcile;
use reconciler_spec::desired;
use reconciler_state::{observed, run_record};
use reconciler_value::{hold, id, redact, time, util};
