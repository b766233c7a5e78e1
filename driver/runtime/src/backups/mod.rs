//! Makes the scheduled backups of volumes.

pub(crate) mod runner;
mod task;
