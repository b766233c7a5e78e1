//! Lists the differences between observed and desired state, each with a kind, severity and reason.
//!
//! This module only reports: `reconcile` repairs what it can without consulting it. Drift that
//! cannot be repaired automatically is shown to the user, and some kinds block plans for their
//! group.

mod classify;
mod detail;
mod kind;
mod options;
mod outdated;
mod policy;
mod slot;
mod spec;

pub use classify::{classify, refusals};
pub use kind::{Drift, DriftKind, DriftSubject, Repair, Severity};
#[doc(hidden)]
pub use options::{OutdatedOptions, outdated_options};
#[doc(hidden)]
pub use outdated::{OutdatedService, outdated_services};
