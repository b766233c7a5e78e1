//! Internal: wires the event loop to its features, which makes a running driver.
//!
//! `start` takes the run, `wiring` registers the features, and `served` runs the loop beside the API. With
//! the journal in etcd, a driver waits in `standby` until the `election` makes it the leader.
//!
//! May depend on: `checkpoint`, `driver-api`, `driver-client`, `driver-config`, `driver-controller`,
//! `driver-data`, `driver-doctor`, `driver-documents`, `driver-event-loop`, `driver-gateway`,
//! `driver-hosts`, `driver-jobs`, `driver-mailbox`, `driver-notify`, `driver-operations`,
//! `driver-sections`, `driver-traces`, `executor-dispatch`, `executor-os`, `executor-plugin`,
//! `executor-proxy`, `executor-secret`, `executor-source`, `executor-util`, `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod election;
mod served;
mod shared;
mod standby;
mod start;
mod wiring;

pub use election::{
    candidate::{Candidate, Duties, Role},
    succession::HandedOver,
};
pub use shared::Shared;
pub use standby::driver::Standby;
pub use start::{Driver, LeadError, start, start_leading, start_on};
