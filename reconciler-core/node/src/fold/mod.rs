//! How each fact changes the record of one attempt.
#![allow(missing_docs, reason = "internal")]

pub mod advance;
pub mod agent;
pub mod effect_result;
pub mod exit;
pub mod failure;
pub mod hooks;
pub mod job;
pub mod node_update;
pub mod observation;
pub mod probe;
pub mod session;
pub mod stages;
pub mod transition;
pub mod trial;
pub mod verdict;
