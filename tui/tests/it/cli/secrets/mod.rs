//! Secret delivery, redaction and file permissions.

pub(crate) mod clients;
pub(crate) mod commands;
mod delivery;
mod env_files;
pub(crate) mod file_modes;
pub(crate) mod logs;
mod read_only;
mod rotation;
mod written;
