//! Internal: the rules for releases.
//!
//! They say which code a group runs, what each deploy changed, and what a rollback restores. Their
//! result is a shape, which the rules for nodes then reach like any other.
//!
//! May depend on: `reconciler-effect`, `reconciler-placement`, `reconciler-rules`, `reconciler-spec`,
//! `reconciler-state`, `reconciler-value`.
#![no_std]
#![deny(clippy::indexing_slicing, clippy::arithmetic_side_effects)]
#![allow(missing_docs, reason = "internal")]

extern crate alloc;

mod atomic;
mod callers;
mod empty_data;
mod findings;
mod migrated;
mod outcome;
mod pending;
pub mod probation;
mod record;
mod rename;
mod restore;
mod retry;
mod rotation;
mod routes;
mod stage;
mod target;
mod turn;
mod values;
mod written;

pub use self::{
    atomic::{failed_release, going_back_together, jobs_released_with},
    callers::{stale_callers, with_restarts},
    empty_data::{EmptyData, dropped_volumes, emptied_secret, empty_data},
    findings::{gets_new_nodes, harmful_findings},
    migrated::{
        jobs_done_on, migrated_release, undone_by, undone_migrations, with_migrations_repeated,
    },
    outcome::{Pointers, is_rolling_out, outcome, pointers, results, settled},
    pending::{Conclusion, conclusion, without_pending},
    record::{Deploy, abandoned, after_deploy, after_file, preparing},
    restore::{NoRollback, Rollback, Scope, restore},
    retry::retries,
    rotation::{
        VariablesEdit, newer_secrets, restarted, with_new_setups, with_setups_repeated,
        with_variables,
    },
    routes::{loosened_login, with_logins_of},
    stage::{Course, Stage},
    target::{course_of_reversal, course_of_rollback},
    turn::{Busy, busy, is_in_effect, newer_release},
    values::tries_only_variables,
    written::{same_directory, starts_afresh, writers},
};
pub use crate::desired::settings::{
    code::{BUILT_REGISTRY, Install, Source, UNBUILT},
    releases::{
        BootEdit, EnvFiles, FileCounts, KEPT, KeptShape, KeptVariable, Kind, Outcome, Pending,
        Refresh, Release, ReleaseNote, Releases, Step, Values, ValuesInUse,
    },
};

use reconciler_placement as placement;
pub use reconciler_rules::reconcile::deploy_jobs::{
    matching as migrations, runs_at_deploy, stand_in,
};
use reconciler_rules::reconcile::{self, deploy_jobs};
use reconciler_spec::desired;
use reconciler_state::{fold, observed, run_record, saga};
use reconciler_value::{hazard, hold, id, redact, time, util};
