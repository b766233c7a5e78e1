//! Helpers shared by the tests that run the binary.

pub(crate) mod driver_kills;
mod lost_machine;
pub(crate) mod page;
pub(crate) mod processes;
pub(crate) mod registry;
pub(crate) mod sweep;
mod transcript;
pub(crate) mod watchdog;
pub(crate) mod world;
