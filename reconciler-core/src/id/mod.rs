//! Identifiers.

mod newtypes;
pub(crate) mod slot;

pub use newtypes::*;
