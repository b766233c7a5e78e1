//! Starts and stops workloads, and runs their hooks and probes.

pub(crate) mod agent;
pub(crate) mod attach;
pub(crate) mod exec;
pub(crate) mod health;
pub(crate) mod helper_container;
pub(crate) mod hook;
pub(crate) mod probe;
pub(crate) mod session;
mod stand_in;
pub(crate) mod terminal;
