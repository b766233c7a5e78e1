//! The decision logic of Levelhead: pure functions with no I/O, no clock and no waiting.
//!
//! The crate compares the fleet that was declared with the fleet that exists, and says what to do
//! next. The caller does it and reports back:
//!
//! ```text
//! desired ---> reconcile ---> effect ---> provider
//!                  ^                          |
//!                  |                          v
//!              observed <----- fold <------ fact
//! ```
//!
//! 1. A [`ClusterShape`](desired::ClusterShape) is the **desired** state: groups of identical
//!    nodes. Each node fills a *slot* such as `web-0`, and each try at filling it is an *attempt*.
//! 2. A [`ClusterState`](observed::ClusterState) is the **observed** state: one record per slot.
//! 3. [`decide`](reconcile::decide) compares the two and returns at most one step per attempt, and
//!    a [`Wait`](reconcile::Wait) for each that cannot proceed. One call is a *pass*. It is
//!    level-triggered: the result depends on the two states and the time,
//!    never on the event that prompted the pass.
//! 4. A step is either a change to a record or an **effect**: a
//!    [command](effect::NodeManagerCommand) or hook that the caller sends to a provider.
//! 5. Each decision, result and observation becomes a [`Fact`](fold::Fact), which
//!    [`ClusterState::fold`](observed::ClusterState::fold) applies to the observed state. The next
//!    pass then takes the next step, until the fleet has converged.
//!
//! Time is always an argument called `now`, so the same inputs always give the same plan.
//!
//! May depend on: no other crate of the workspace.
//!
//! ```
//! # use reconciler_core::{desired::*, observed::ClusterState, reconcile::*, time::Timestamp};
//! fn pass(observed: &ClusterState, desired: &ClusterShape, now: Timestamp) -> ReconcilePlan {
//!     reconcile(observed, desired, now)
//! }
//! ```
//!
//! The two states have different types, so swapping them does not compile:
//!
//! ```compile_fail,E0308
//! # use reconciler_core::{desired::*, observed::ClusterState, reconcile::*, time::Timestamp};
//! fn pass(observed: &ClusterState, desired: &ClusterShape, now: Timestamp) -> ReconcilePlan {
//!     reconcile(desired, observed, now)
//! }
//! ```
//!
//! # Where to go next
//!
//! - `examples/converge.rs` runs the whole loop against a pretend provider.
//! - [`NodeManager`](node_manager::NodeManager) wraps the loop for a single node.
//! - [`run`] makes the decisions about a whole run, such as expiry and orphan cleanup.
//! - [`plan`] predicts the steps of a change, and [`drift`] lists the current differences.
//! - [`hold`] lists the reasons for which a node or group waits for an operator.
//! - [`checkpoint`], [`saga`] and [`ownership`] hold the rules for crash recovery and rollback.
//!
//! The journal, the providers and the event loop are in the `checkpoint`, `executor` and `driver`
//! crates.
#![no_std]
#![deny(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

extern crate alloc;
#[cfg(test)]
extern crate std;

pub mod canonical;
#[doc(hidden)]
pub mod certificate;
pub mod checkpoint;
mod compat;
pub mod cost;
pub mod desired;
pub mod drift;
pub mod durable;
pub mod effect;
#[cfg(feature = "fixture")]
pub mod fixture;
pub mod fold;
pub mod hold;
pub mod id;
pub mod image;
#[doc(hidden)]
pub mod job;
#[doc(hidden)]
pub mod leadership;
pub mod limits;
mod money;
pub mod node_manager;
pub mod observed;
pub mod orphan;
pub mod ownership;
pub mod placement;
pub mod plan;
pub mod reconcile;
pub mod redact;
#[doc(hidden)]
pub mod release;
pub mod resource;
pub mod run;
pub mod saga;
pub mod supply;
pub mod time;
mod util;
