//! Generates and shrinks the scenarios that the simulator runs.

mod configured;
pub(crate) mod event;
pub(crate) mod fleet;
pub(crate) mod generate;
mod minimal;
pub(crate) mod model;
mod plots;
mod releases;
pub(crate) mod rng;
pub(crate) mod script;
pub(crate) mod shrink;
mod site;
