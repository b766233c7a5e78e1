//! The conformance suite, which every provider must pass, including third-party ones.
//!
//! [`run()`] creates a few real nodes, exercises each provider method, and cleans up.

mod harness;
mod hooks;
mod leases;
mod leftovers;
mod options;
mod report;
mod run;
mod workloads;

pub use harness::node_spec;
pub use leftovers::destroy_leftovers;
pub use options::SuiteOptions;
pub use report::{Check, Outcome, Report};
pub use run::{Finished, run, run_permitted};
