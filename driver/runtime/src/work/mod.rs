//! The kinds of work beside the steps of nodes. `driver` registers them with the runner.

pub(crate) mod after;
pub(crate) mod archive;
mod backups;
mod chores;
mod deadlines;
pub(crate) mod driver;
pub(crate) mod preparations;
pub(crate) mod transfer;
