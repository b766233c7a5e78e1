//! Ownership of runs, operations and resources.

mod handoff;
pub(crate) mod operation_lease;
mod resources;
mod run_owner;
