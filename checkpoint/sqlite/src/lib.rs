//! Internal: the journal on disk, in an `SQLite` database.
//!
//! - `journal` is the driver's store, whose thread is in `write`. `reader` gives read-only access.
//! - `schema` has the migrations, and `rows` converts the stored types.
//! - `maintenance` verifies, backs up, restores and repairs.
//! - `replica` records the changes that a journal in etcd sends to its copies.
//! - `local` is the state directory with its locks. `env_values` is the file with the values of env files.
//!
//! May depend on: `checkpoint-journal`, `checkpoint-os`, `reconciler-model`.
#![deny(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

pub mod backend;
mod checksum;
mod codec;
mod compat;
#[doc(hidden)]
pub mod documents;
pub mod empty_journal;
#[doc(hidden)]
pub mod env_values;
pub mod handoff;
pub mod journal;
pub mod local;
pub mod maintenance;
mod open;
mod open_error;
mod open_read_only;
pub mod position;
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
