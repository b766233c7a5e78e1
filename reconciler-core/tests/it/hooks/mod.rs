//! Hooks that run before and after a workload starts or stops.

mod recovery;
pub(crate) mod steps;
mod update;
