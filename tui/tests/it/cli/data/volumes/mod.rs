//! Declared volumes of processes, with their snapshots and backups.

mod declaration;
mod failures;
mod fidelity;
mod lifecycle;
pub(crate) mod support;
