//! Journal maintenance: verify, inspect, back up, restore, repair and compact.
//!
//! Anything that changes a journal holds the run lock, so no driver can run at the same time. Each
//! change is atomic: a process that is killed leaves either the old journal or the new one.

pub mod backup;
mod carry_over;
pub mod compact;
pub(crate) mod digest;
pub mod finding;
pub mod inspect;
pub mod manifest;
mod manifest_check;
pub mod repair;
pub mod restore;
pub(crate) mod swap;
mod temp_file;
pub mod verify;
mod verify_references;
mod verify_rows;

pub use temp_file::PartError;

#[doc(hidden)]
pub use crate::compat::maintenance::*;
