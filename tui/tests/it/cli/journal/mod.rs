//! Journal maintenance, corruption and write failures.

pub(crate) mod corruption;
pub(crate) mod maintenance;
pub(crate) mod offline;
pub(crate) mod write_failure;
