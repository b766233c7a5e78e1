//! The SQLite store.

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
