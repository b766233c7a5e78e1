//! The log files of nodes.

pub(crate) mod archive;
pub(crate) mod files;
pub(crate) mod rotation;
