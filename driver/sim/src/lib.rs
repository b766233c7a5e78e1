//! Internal: a deterministic simulator of the driver.
//!
//! It runs the real event loop, dispatcher and fold on virtual time,
//! with a simulated journal, providers and clock that inject faults.
//!
//! [`generate`] builds a [`Scenario`] from a seed. [`run`] runs it and checks [`INVARIANTS`] after
//! every event. [`shrink`] minimizes a failing scenario. [`Bug`] lists seeded defects that the
//! simulator must find.
//!
//! Those types are released, and cannot grow. A [`Script`] adds the rules and limits of a config file,
//! their faults, and the seeded bugs in [`Defect`]. [`play`] runs it.
//!
//! [`play_handovers`] is a smaller simulation, of how the lead moves between several drivers.
//! [`play_relocations`] is another, of how a run moves to a new server or is recovered there.
//!
//! None of this is part of the `levelhead` program.
//!
//! May depend on: `checkpoint`, `driver-config`, `driver-controller`, `driver-data`,
//! `driver-event-loop`, `driver-gateway`, `driver-hosts`, `driver-jobs`, `driver-mailbox`,
//! `driver-protocol`, `driver-relocation`, `driver-runtime`, `driver-sections`, `driver-work`,
//! `executor-gateway`, `executor-plugin`, `executor-proxy`, `executor-secret`, `executor-util`,
//! `executor-volume`, `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod blocking;
mod bugs;
mod coverage;
mod driver_process;
mod handover;
mod invariants;
mod relocation;
mod run;
mod scenario;
mod signal;
mod simulation;
mod supervisor;
mod world;

pub use bugs::{catalog::Bug, defects::Defect};
pub use coverage::Counts;
pub use handover::cluster::{HandoverDefect, play_handovers};
pub use invariants::registry::{INVARIANTS, Invariant, all_invariants};
pub use relocation::{
    faults::{RelocationDefect, StepFault},
    play::{StepCoverage, play_relocations},
    snapshots::{SnapshotDefect, play_snapshots},
};
pub use run::{Outcome, play, play_counted, run};
pub use scenario::{
    event::Broken,
    generate::generate,
    model::{Group, Input, Scenario, ScenarioError, Timed},
    script::Script,
    shrink::shrink,
};
