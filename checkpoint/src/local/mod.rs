//! The state directory and its file locks.

pub(crate) mod file_names;
pub(crate) mod filesystem;
pub(crate) mod operation_lock;
pub mod paths;
pub(crate) mod permissions;
pub mod run_lock;
