//! Internal: the files that hold a node's output on this machine.
//!
//! It rotates them, reads across rotations, and archives those of previous attempts.
//!
//! May depend on: `executor-secret`, `reconciler-model`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod archive;
mod reader;
mod retention;
pub mod rotate;
pub mod times;
mod writer;

pub use archive::{Archive, SETUP_LOG};
pub use reader::{More, OutputReader};
pub use retention::{OF_MACHINES, prune_archives, prune_daily_logs};
pub use rotate::{begins_within_a_line, older, turn_file};
pub use times::next_check;
pub use times::{Stamper, micros, time_entry, times_file};
pub use writer::{LOG_BYTES_DEFAULT, append, open_log};
