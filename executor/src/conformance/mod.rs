//! The battery that every provider must pass, also those that others write.

mod harness;
mod hooks;
mod leases;
mod observed;
mod options;
mod report;
mod run;
mod workloads;

pub use options::SuiteOptions;
pub use report::{Check, Outcome, Report};
pub use run::run;

#[doc(hidden)]
pub use crate::compat::conformance::*;
