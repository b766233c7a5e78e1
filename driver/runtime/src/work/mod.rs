//! The kinds of work beside the steps of nodes. `driver` registers them with the runner.

pub(crate) mod after;
pub(crate) mod archive;
pub(crate) mod backups;
mod before;
mod chores;
pub(crate) mod code;
pub(crate) mod conditions;
mod deadlines;
mod destination;
pub(crate) mod doctor;
pub(crate) mod driver;
pub(crate) mod idle_gpus;
pub(crate) mod journal_copies;
pub(crate) mod preparations;
mod results;
mod revocations;
pub(crate) mod seals;
mod standing_orders;
pub(crate) mod transfer;
pub(crate) mod volume_moves;
