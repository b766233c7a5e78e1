//! Output files on this machine: rotation, reading across rotations, and the archive of previous
//! attempts.

mod archive;
mod reader;
mod retention;
pub(crate) mod rotate;
pub(crate) mod times;
mod writer;

pub(crate) use archive::Archive;
pub use reader::{More, OutputReader};
pub(crate) use retention::OF_MACHINES;
pub use retention::{prune_archives, prune_daily_logs};
pub use rotate::older;
pub(crate) use rotate::{begins_within_a_line, rotate, turn_file};
#[cfg(any(feature = "docker", feature = "kubernetes"))]
pub(crate) use times::time_entry;
pub(crate) use times::{Stamper, micros, next_check, times_file};
pub(crate) use writer::{LOG_BYTES_DEFAULT, append, open_log};
