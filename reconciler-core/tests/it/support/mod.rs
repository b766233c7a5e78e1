//! Builders, a simulated world and trace generators shared by the tests.

pub(crate) mod builders;
pub(crate) mod checks;
mod fault_free;
mod operator;
pub(crate) mod resource;
pub(crate) mod trace;
pub(crate) mod world;
