//! The inputs of placement: providers and their sites, the rules of groups, and locations.

pub mod capacity;
pub(crate) mod location;
pub(crate) mod settings;
mod shape;
