//! Identifiers.

mod newtypes;
mod resource;
pub(crate) mod slot;

pub use newtypes::*;
pub use resource::{ResourceId, ResourceKind};
