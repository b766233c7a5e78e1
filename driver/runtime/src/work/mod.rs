//! The kinds of work beside the steps of nodes. `wiring` registers them with the event loop.

pub(crate) mod chores;
pub(crate) mod code;
pub(crate) mod conditions;
pub(crate) mod data_tasks;
mod deadlines;
pub(crate) mod doctor;
pub(crate) mod expulsions;
pub(crate) mod gateways;
pub(crate) mod hosts;
pub(crate) mod idle_gpus;
pub(crate) mod jobs;
pub(crate) mod journal_copies;
mod node_stream;
pub(crate) mod preparations;
pub(crate) mod revocations;
pub(crate) mod seals;
mod staged_archives;
pub(crate) mod standing_orders;
pub(crate) mod supports;
pub(crate) mod transfer;
mod uploads;
pub(crate) mod volume_moves;
