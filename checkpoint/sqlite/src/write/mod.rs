//! The writer thread.

pub(crate) mod abort;
pub(crate) mod commit;
pub(crate) mod event_dedup;
pub(crate) mod latest_steps;
pub(crate) mod operations;
pub(crate) mod prune;
pub(crate) mod thread;
pub(crate) mod transaction;
