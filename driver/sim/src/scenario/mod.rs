//! Generates and shrinks the scenarios that the simulator runs.

mod configured;
pub(crate) mod event;
pub(crate) mod fleet;
pub(crate) mod generate;
pub(crate) mod model;
mod plots;
mod releases;
pub(crate) mod rng;
pub(crate) mod script;
pub(crate) mod shrink;
mod site;
