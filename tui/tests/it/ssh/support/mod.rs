//! The hosts that the SSH tests use.

mod client;
mod namespace;
mod rig;

pub(crate) use rig::{Rig, binary_digest};
