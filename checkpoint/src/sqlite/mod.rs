//! The SQLite store.

pub(crate) mod checksum;
pub(crate) mod codec;
pub(crate) mod empty_journal;
pub mod handoff;
pub(crate) mod journal;
pub mod maintenance;
pub(crate) mod open;
pub(crate) mod open_error;
pub(crate) mod open_read_only;
pub mod reader;
pub(crate) mod scan_operations;
pub(crate) mod schema;
pub(crate) mod write;
