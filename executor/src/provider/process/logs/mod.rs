//! Output files.

pub(crate) mod files;
pub(crate) mod last_failure;
pub(crate) mod rotation;
