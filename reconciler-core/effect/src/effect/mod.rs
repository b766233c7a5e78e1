//! Commands sent to a provider, and their results.

pub(crate) mod action;
pub mod admission;
pub(crate) mod command;
pub mod follow_up;
pub(crate) mod hook;
pub mod idempotency;
pub mod kind;
pub mod lease;
pub(crate) mod lease_revision;
pub mod manager_command;
mod outcome;
mod price;
pub mod retry_policy;
pub(crate) mod workload;

pub use outcome::*;

#[doc(hidden)]
pub use crate::compat::effect::*;
