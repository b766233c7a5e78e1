//! `levelhead logs`, and the `--logs` of other verbs.

mod access;
pub mod args;
mod buffering;
pub mod command;
pub mod follow;
mod printer;
mod surroundings;

pub use buffering::buffers;
pub use follow::{copy_from_now, follow, follow_all};
