//! Data directories of process nodes, program lookup and placeholder expansion.

mod backups;
mod commands;
mod empty;
mod retention;
mod surge;
mod volume_plans;
mod volume_waits;
pub(crate) mod volumes;
mod volumes_flag;
mod writer;
