//! The output of a workload that has a terminal: the queries in it, and its replay for a person who
//! attaches.

mod queries;
mod replay;

pub use queries::Queries;
pub use replay::{RECENT_MAX, keep_last, replay};
