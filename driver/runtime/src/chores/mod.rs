//! Does the work beside the steps of nodes: transfers of outputs, and calls to rented machines.

mod limits;
pub(crate) mod runner;
mod task;
pub(crate) mod transfer;
