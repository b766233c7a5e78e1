//! Journal maintenance, corruption and write failures.

pub(crate) mod corruption;
pub(crate) mod cursor;
pub(crate) mod maintenance;
mod offline;
mod repair;
mod retention;
pub(crate) mod write_failure;
