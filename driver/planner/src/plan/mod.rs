//! Turns an edit into a plan, and confirms it.

mod application;
pub mod budget;
mod coverage;
pub mod deploy;
pub mod diff;
pub mod edit;
mod fixed_ports;
pub mod guardrails;
pub(crate) mod images;
mod jobs;
mod maintenance;
pub mod planner;
pub mod prerequisites;
pub mod recent_plans;
pub mod recovery;
mod release_notes;
pub mod releases;
pub(crate) mod resources;
mod review;
mod run_notes;
pub mod secrets;
mod supply;
pub(crate) mod to_view;
mod unchecked;
pub mod update_control;
pub mod written;
