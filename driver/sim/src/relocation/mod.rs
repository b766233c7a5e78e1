//! Simulates moves of the driver, the loss of its server, and that server's return.
//!
//! The decisions of [`driver_relocation::steps`] are real. The servers and the effect of each step
//! are simulated. A command can die before, within or after any step, or perform it twice.

mod command;
pub(crate) mod faults;
mod invariants;
pub(crate) mod play;
pub(crate) mod snapshots;
mod world;
