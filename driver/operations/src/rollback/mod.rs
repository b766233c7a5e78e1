//! Verifies rollbacks and reports their outcome.
//!
//! `checks` tracks the inspections and probes that restored nodes must pass, and `health` runs
//! them. `steps` writes the checkpoints of steps that block a rollback. `report` keeps a failed
//! update visible afterwards.

mod checks;
mod health;
mod report;
mod steps;

pub use checks::Check;
pub(crate) use checks::Health;
pub(crate) use health::lift_health_hold;
pub use report::rows;
pub use report::shape_of_row;
pub(crate) use steps::{SentSteps, StepLog};
