//! The keys of a group that only containers have.

pub(crate) mod health;
mod mounts;
pub(crate) mod read;
pub mod values;
