//! Internal: turns a change of a run into a plan.
//!
//! It reads the run through a [`state::StateRef`]. `plan::edit` gives the target shape, `plan::planner`
//! predicts the steps towards it, and the other modules check the change or add notes.
//!
//! May depend on: `checkpoint`, `driver-backend`, `driver-calendar`, `driver-config`,
//! `driver-operations`, `driver-protocol`, `driver-sections`, `driver-syntax`, `executor-dispatch`,
//! `executor-os`, `executor-plugin`, `executor-proxy`, `executor-secret`, `executor-util`,
//! `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

pub mod capacity;
pub mod desired;
mod hazards;
mod holds;
pub mod hosts;
mod job_notes;
pub mod listings;
pub mod moves;
mod placement;
pub mod plan;
pub mod providers;
pub mod setup_values;
pub mod state;
pub mod warnings;
