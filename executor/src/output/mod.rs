//! Output files on this machine: rotation, reading across rotations, and the archive of previous
//! attempts.

mod archive;
mod cursor;
mod reader;
mod rotate;
mod slot;
mod times;
mod writer;

pub(crate) use archive::Archive;
pub use reader::{More, OutputReader};
pub use rotate::older;
pub(crate) use rotate::{begins_within_a_line, rotate, turn_file};
pub(crate) use slot::send_files;
pub(crate) use times::{Stamper, micros, next_check, times_file};
pub(crate) use writer::{LOG_BYTES_DEFAULT, append, open_log};
#[cfg(feature = "docker")]
pub(crate) use {
    slot::{SlotFiles, identity},
    times::time_entry,
};
