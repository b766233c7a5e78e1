//! Output files of this machine: how one is rotated, and how it is read across its rotations.

mod reader;
mod turn;

pub use reader::{More, OutputReader};
pub use turn::older;
pub(crate) use turn::{begins_within_a_line, rotate};
