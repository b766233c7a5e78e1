//! Rolling updates and rollbacks.

mod blocked_successor;
pub(crate) mod budget;
mod candidate;
pub(crate) mod caution;
mod deadline;
pub(crate) mod in_progress;
mod in_progress_plan;
pub(crate) mod liveness;
mod observation;
mod order;
pub(crate) mod outcomes;
mod paused;
mod proof;
mod rollback_target;
mod run_state;
mod start;
mod verdicts;
