//! The journal on disk, in an `SQLite` database.

pub mod backend;
mod checksum;
mod codec;
#[doc(hidden)]
pub mod documents;
pub mod empty_journal;
pub mod handoff;
pub mod journal;
pub mod maintenance;
mod open;
mod open_error;
mod open_read_only;
pub mod reader;
pub mod replica;
mod rows;
mod scan_operations;
pub mod schema;
mod takeover;
mod write;

pub use backend::SqliteBackend;
pub use journal::{Journal, JournalLimits};
pub use maintenance::swap::finish as finish_swap;
