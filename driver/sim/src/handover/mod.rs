//! Simulates how the lead moves between the drivers of a run.
//!
//! Only the rule in [`reconciler_core::leadership`] is real. The drivers, their checks and their
//! faults are simulated, in steps of one second.

mod checker;
pub(crate) mod cluster;
mod faults;
mod invariants;
