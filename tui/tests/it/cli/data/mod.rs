//! Data directories of process nodes, program lookup and placeholder expansion.

mod commands;
mod retention;
mod surge;
pub(crate) mod volumes;
mod volume_plans;
mod volumes_flag;
mod writer;
