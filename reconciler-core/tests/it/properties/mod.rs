//! Invariants of the reconciler, mostly checked on random traces.

mod contract;
pub(crate) mod invariants;
mod state_machine;
pub(crate) mod traces;
