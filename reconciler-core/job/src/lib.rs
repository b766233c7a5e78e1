//! Internal: the rules for jobs as a whole, such as the ranks that start together.
//!
//! [`decide`] runs before each pass and marks records, and the rules for nodes act on those marks.
//! [`chore`] names the work that is no step of a node, such as a transfer. A chore follows from the
//! journaled record and can be repeated, so a new driver simply does it again.
//!
//! May depend on: `reconciler-effect`, `reconciler-model`, `reconciler-rules`, `reconciler-spec`,
//! `reconciler-state`, `reconciler-value`.
#![no_std]
#![deny(clippy::indexing_slicing, clippy::arithmetic_side_effects)]
#![allow(missing_docs, reason = "internal")]

extern crate alloc;

mod handover;
mod idle;
mod rules;
mod runs;
mod sweep;
mod together;

use reconciler_model::job::{chores, history};

pub use self::{
    chores::{Chore, Deadline, after_failure, chore, deadline, fetch_round, idle_until},
    handover::may_keep_machine,
    history::{history_changes, result_of},
    idle::{IdleWatch, reading_period},
    rules::{JobDecision, concerned, decide, next_due, recalls, release_time},
    runs::{JobFlags, NoReturn, Start, next_start, no_return, repeated_trials, with_runs},
};
pub use crate::{
    desired::settings::job::{Input, JobRun, JobTerms, Outputs, Preemptions, Trial, Values},
    fold::JobChange,
    observed::job::{
        Fallback, FetchWarning, Fetched, JobFacts, Resumed, Roster, Saved, Setback, Upload,
    },
    reconcile::node::{job::JobWait, trials::keeps_result},
};

use reconciler_effect::effect;
use reconciler_rules::{cost, reconcile};
use reconciler_spec::desired;
use reconciler_state::{fold, observed, run_record};
use reconciler_value::{hold, id, redact, time};
