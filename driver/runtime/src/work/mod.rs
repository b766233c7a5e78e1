//! The kinds of work beside the steps of nodes. `driver` registers them with the runner.

pub(crate) mod chores;
pub(crate) mod code;
pub(crate) mod conditions;
pub(crate) mod data_tasks;
mod deadlines;
pub(crate) mod doctor;
pub(crate) mod driver;
pub(crate) mod expulsions;
pub(crate) mod idle_gpus;
pub(crate) mod journal_copies;
mod node_stream;
pub(crate) mod preparations;
mod revocations;
pub(crate) mod seals;
mod staged_archives;
mod standing_orders;
pub(crate) mod supports;
pub(crate) mod transfer;
mod uploads;
pub(crate) mod volume_moves;
