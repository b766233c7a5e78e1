//! The one list of problems behind `status`, the console, the metrics and `[notify]`.
//!
//! [`present`] derives it from the state. A [`Watch`] decides when a problem has lasted long enough to be
//! reported, and when it has ended. A reported problem stays while its subject has not been measured,
//! so a new driver neither ends nor repeats it.
#![allow(missing_docs, reason = "internal")]

mod data_tasks;
mod exposure;
mod machines;
mod outputs;
mod returns;
mod schedules;
mod services;
mod survey;
mod watch;

pub use exposure::{exposures, guarded_services};
pub use machines::{is_isolated, is_site_down, watched_machines};
pub use survey::present;
pub use watch::{Change, Watch};

pub use crate::desired::problem::{Problem, ProblemKind};
