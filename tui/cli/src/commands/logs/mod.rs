//! `levelhead logs`, and the `--logs` of other verbs.

mod access;
pub(crate) mod args;
pub(crate) mod command;
mod follow;
mod printer;
mod surroundings;

pub(crate) use follow::{copy_from_now, follow_all};
