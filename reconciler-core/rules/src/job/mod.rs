//! The rules for groups that start together, for outputs, and for rented machines that are done.
//!
//! [`decide`] runs before each pass and marks records, and the rules for nodes act on those marks.
//! [`chore`] names the work that is no step of a node, such as a transfer. A chore follows from the
//! journaled record and can be repeated, so a new driver simply does it again.
//!
//! This module is not part of the public API.
#![allow(missing_docs, reason = "internal")]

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
    runs::{NoReturn, Start, next_start, no_return, with_runs},
};
pub use crate::{
    desired::settings::job::{Input, JobRun, JobTerms, Outputs, Trial, Values},
    fold::JobChange,
    observed::job::{Fallback, FetchWarning, Fetched, JobFacts, Roster, Setback, Upload},
    reconcile::node::{job::JobWait, trials::keeps_result},
};
