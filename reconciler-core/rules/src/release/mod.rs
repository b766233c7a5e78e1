//! Releases: which code a group runs, what each deploy changed, and what a rollback restores.
//!
//! This module is not part of the public API.
#![allow(missing_docs, reason = "internal")]

mod atomic;
mod migrated;
mod migration;
mod outcome;
mod pending;
mod record;
mod rename;
mod restore;
mod retry;
mod rotation;
mod routes;
mod stage;
mod turn;
mod undo;
mod values;

pub use self::{
    atomic::{can_go_back, failed_release, going_back_together},
    migrated::{
        jobs_done_on, migrated_release, undone_by, undone_migrations, with_migrations_repeated,
    },
    migration::stand_in,
    outcome::{outcome, results, settled},
    pending::{Conclusion, conclusion, without_pending},
    record::{Deploy, abandoned, after_deploy, after_file, preparing},
    restore::{NoRollback, Restore, jobs_released_with, restore, rollback_number, runs_at_deploy},
    retry::retries,
    rotation::{
        VariablesEdit, newer_secrets, restarted, restored_revision, with_later_variables,
        with_setups_repeated,
    },
    routes::{loosened_login, with_logins_of},
    stage::{Course, Stage},
    turn::{Busy, busy, newer_release},
    undo::{Undo, course_of_rollback},
};
pub use crate::desired::settings::{
    code::{BUILT_REGISTRY, Install, Source, UNBUILT},
    releases::{
        BootEdit, Earlier, End, EnvFiles, Fallback, FileCounts, KEPT, Kept, KeptVariable, Kind,
        Outcome, Pending, Refresh, Release, ReleaseNote, Releases, Step, Values, ValuesInUse,
    },
};
