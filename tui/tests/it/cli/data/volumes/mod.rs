//! Declared volumes of processes, with their snapshots and backups.

mod declaration;
mod failures;
mod lifecycle;
pub(crate) mod support;
