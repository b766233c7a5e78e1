//! Commands sent to a provider, and their results.

pub(crate) mod action;
pub(crate) mod admission;
pub(crate) mod command;
pub(crate) mod hook;
pub(crate) mod idempotency;
pub(crate) mod kind;
pub(crate) mod lease;
pub(crate) mod lease_revision;
pub(crate) mod manager_command;
mod outcome;
pub(crate) mod workload;

pub use outcome::*;

#[doc(hidden)]
pub use crate::compat::effect::*;
