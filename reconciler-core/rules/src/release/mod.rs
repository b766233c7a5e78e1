//! Releases: which code a group runs, what each deploy changed, and what a rollback restores.
//!
//! This module is not part of the public API.
#![allow(missing_docs, reason = "internal")]

mod outcome;
mod record;
mod restore;

pub use self::{
    outcome::{Outcome, outcome},
    record::{Deploy, after_deploy, after_file},
    restore::{NoRollback, Restore, jobs_released_with, restore, runs_at_deploy},
};
pub use crate::desired::settings::{
    code::{BUILT_REGISTRY, Source, UNBUILT},
    releases::{End, FileCounts, KEPT, Kept, Kind, Release, ReleaseNote, Releases, Step},
};
