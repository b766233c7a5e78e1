//! Output files on this machine: rotation, reading across rotations, and the archive of previous attempts.

mod archive;
mod reader;
mod turn;
mod writer;

pub(crate) use archive::Archive;
pub use reader::{More, OutputReader};
pub use turn::older;
pub(crate) use turn::{begins_within_a_line, rotate, turn_file};
pub(crate) use writer::{LOG_BYTES_DEFAULT, append, open_log};
