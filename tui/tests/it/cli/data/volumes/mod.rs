//! Declared volumes of processes, with their snapshots and backups.

pub(crate) mod busy;
mod declaration;
mod failures;
mod fidelity;
mod lifecycle;
mod losses;
mod stopping;
pub(crate) mod support;
