//! The in-memory store, for tests and the simulator.

pub(crate) mod operations;
pub(crate) mod ownership;
pub(crate) mod store;
