//! Declared volumes, which are labelled named volumes.
//!
//! `named` manages them, `transfer` copies their content through the engine where their directories
//! are out of reach, and `node` mounts them in containers. `writers` pauses those, and `takeover` guards the
//! volumes of a Compose project.

mod named;
mod node;
mod takeover;
mod transfer;
mod writers;

pub(super) use named::{NamedVolumes, engine_name, wait};
pub use node::{attach, mount};
pub(super) use transfer::{Purpose, Transfer, deadline, download};
