//! Limits on the cost, the restarts and the history of a run.

pub(crate) mod budget;
pub(crate) mod restart_budget;
pub(crate) mod retention;
