//! The deterministic simulator: the driver's own loop, dispatcher and fold on virtual time, in a world that fails,
//! lies and dies by a story that one seed tells.
//!
//! [`Scenario`] says what happens, [`run`] plays it and holds every law of [`LAWS`] against every event, [`shrink`] makes
//! a story that breaks a law short, and [`Bug`] lists the faults that it must find.
//!
//! Not here: anything that the product runs. Only this module swaps the journal, the providers and the clock.

pub(crate) mod bugs;
mod driver_process;
pub(crate) mod invariants;
mod run;
pub(crate) mod scenario;
mod simulation;
mod supervisor;
mod world;

pub use bugs::catalog::Bug;
pub use invariants::registry::{Invariant, LAWS};
pub use run::{Outcome, run};
pub use scenario::{
    event::Broken,
    generate::tell,
    model::{Group, Input, Scenario, ScenarioError, Timed},
    shrink::shrink,
};

#[doc(hidden)]
pub use crate::compat::sim::*;
