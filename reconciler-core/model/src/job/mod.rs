//! The chores and the earlier results of jobs, which the rules for jobs and those for nodes both need.
#![allow(missing_docs, reason = "internal")]

pub mod chores;
pub mod history;
