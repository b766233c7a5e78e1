//! The journaled state of a run as a whole. Unlike the shape, it has what happened and what is in progress.
#![allow(missing_docs, reason = "internal")]

mod action;
mod expulsion;
mod record;
mod support;
mod task;

pub use action::{DataAction, FilePath, SlotDataSet, VolumeAction, VolumeWork};
pub use expulsion::{Expulsion, Expulsions, LOST_STARTS_MAX, Presence, Recovery};
pub use reconciler_node::record::{Fetched, Finished, JobHistory};
pub use record::{
    Arrival, PlanFence, Probation, Removal, Restored, Reversion, RunFact, RunRecord, Update,
};
pub use support::{Support, SupportKind};
pub use task::{CopyReport, DataFailure, DataOutcome, DataTask, LostProperty, TaskEnd, TaskStage};
