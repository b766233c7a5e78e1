//! Looking after a journal: is it whole, copies of it, putting one back, setting one aside, making it smaller.
//!
//! Everything here that changes a journal holds its run's lock, so that no driver lives beside it, and changes what
//! stands on disk by one rename; a process that is killed anywhere leaves the journal of before or of after.

pub mod backup;
pub mod compact;
mod digest;
pub mod finding;
pub mod inspect;
pub mod manifest;
mod manifest_check;
pub mod restore;
pub(crate) mod swap;
mod temp_file;
pub mod verify;
mod verify_references;
mod verify_rows;

pub use temp_file::PartError;

#[doc(hidden)]
pub use crate::compat::maintenance::*;
