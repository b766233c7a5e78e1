//! Releases: which code a group runs, what each deploy changed, and what a rollback restores.
//!
//! This module is not part of the public API.
#![allow(missing_docs, reason = "internal")]

mod atomic;
mod migration;
mod outcome;
mod record;
mod rename;
mod restore;
mod retry;
mod turn;
mod values;

pub use self::{
    atomic::{failed_release, going_back_together},
    migration::stand_in,
    outcome::{outcome, results, settled},
    record::{Deploy, abandoned, after_deploy, after_file, preparing},
    restore::{NoRollback, Restore, jobs_released_with, restore, runs_at_deploy},
    retry::retries,
    turn::{Busy, busy, newer_release},
};
pub use crate::desired::settings::{
    code::{BUILT_REGISTRY, Install, Source, UNBUILT},
    releases::{End, FileCounts, KEPT, Kept, Kind, Outcome, Release, ReleaseNote, Releases, Step},
    values::{EnvFiles, KeptVariable, Values, ValuesInUse},
};
