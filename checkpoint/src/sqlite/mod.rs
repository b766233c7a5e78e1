//! The journal on disk, in an `SQLite` database.
//!
//! [`Journal`] is the driver's store, [`reader`] gives read-only access, [`handoff`] transfers an
//! operation to another controller, and [`maintenance`] verifies, backs up and restores.

mod checksum;
mod codec;
mod empty_journal;
pub mod handoff;
mod journal;
pub mod maintenance;
mod open;
mod open_error;
mod open_read_only;
pub mod reader;
mod rows;
mod scan_operations;
mod schema;
mod write;

pub use journal::{Journal, JournalLimits};
