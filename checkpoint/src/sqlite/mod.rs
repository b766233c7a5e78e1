//! The journal on disk, in an `SQLite` database.
//!
//! [`Journal`] is the driver's store, [`reader`] gives read-only access, [`handoff`] transfers an
//! operation to another controller, and [`maintenance`] verifies, backs up and restores.

pub(crate) mod backend;
mod checksum;
mod codec;
#[doc(hidden)]
pub mod documents;
pub(crate) mod empty_journal;
pub mod handoff;
pub(crate) mod journal;
pub mod maintenance;
mod open;
mod open_error;
mod open_read_only;
pub mod reader;
pub(crate) mod replica;
mod rows;
mod scan_operations;
pub(crate) mod schema;
mod takeover;
mod write;

pub use backend::SqliteBackend;
pub use journal::{Journal, JournalLimits};
