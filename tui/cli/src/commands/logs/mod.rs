//! `levelhead logs`, and the `--logs` of other verbs.

mod access;
pub(crate) mod args;
mod buffering;
pub(crate) mod command;
mod follow;
mod printer;
mod surroundings;

pub(crate) use buffering::buffers;
pub(crate) use follow::{copy_from_now, follow, follow_all};
