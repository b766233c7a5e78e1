//! Reconciles volumes, networks and services.
//!
//! Resources follow the same contract as nodes. [`decide`] compares a [`ResourceRecord`] with the
//! declared spec and returns at most one [`ResourceStep`]. The driver journals the step as the
//! record's pending intent before it is performed, and only a [`ResourceFact`] changes a
//! record. The rules here are the same for every kind; `Kind` lists what differs.

mod decide;
mod event;
mod fold;
mod record;

pub use decide::{ResourceDemand, ResourceStep, decide};
pub use event::ResourceEvent;
pub use fold::{ResourceFact, ResourceInspection};
pub use record::{
    ResourceAction, ResourceFailure, ResourceIntent, ResourceRecord, ResourceState, ResourceStatus,
};
