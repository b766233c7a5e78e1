//! The pure part of Levelhead: every decision, no clock, no I/O, no waiting.
//!
//! Desired state ([`desired`]) and observed state ([`observed`]) go in, a [`reconcile::ReconcilePlan`] comes
//! out; what happened comes back as a [`fold::Fact`] and [`fold`] is the only writer of observed state.
//! Time is always an argument called `now`.
//!
//! ```
//! # use reconciler_core::{desired::ClusterShape, observed::ClusterState, reconcile::*, time::Timestamp};
//! fn pass(observed: &ClusterState, desired: &ClusterShape, now: Timestamp) -> ReconcilePlan {
//!     reconcile(observed, desired, now)
//! }
//! ```
//!
//! The two are of separate types, so that swapping them does not compile (R77):
//!
//! ```compile_fail,E0308
//! # use reconciler_core::{desired::ClusterShape, observed::ClusterState, reconcile::*, time::Timestamp};
//! fn pass(observed: &ClusterState, desired: &ClusterShape, now: Timestamp) -> ReconcilePlan {
//!     reconcile(desired, observed, now)
//! }
//! ```
//!
//! Not here: the journal (`checkpoint`), the providers (`executor`), the loop (`driver`).
#![no_std]
#![deny(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

extern crate alloc;
#[cfg(test)]
extern crate std;

pub mod canonical;
pub mod checkpoint;
mod compat;
pub mod desired;
pub mod drift;
pub mod durable;
pub mod effect;
#[cfg(feature = "fixture")]
pub mod fixture;
pub mod fold;
pub mod hold;
pub mod id;
pub mod limits;
pub mod observed;
pub mod ownership;
pub mod plan;
pub mod reconcile;
pub mod redact;
pub mod saga;
pub mod time;
mod util;
