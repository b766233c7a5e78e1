//! Answers the queries of `driver_protocol::query`.
//!
//! Each has one [`Answer`], which reads from a [`Source`]. The source is a driver in this process,
//! which also serves the query's route, or the journal of a run without a driver.

mod access;
pub(crate) mod answer;
pub(crate) mod answers;
pub mod console;
pub mod events;
pub(crate) mod route;
mod source;
mod traffic;

pub use answer::{Answer, Answered, ask};
pub use source::{Inspect, Source};
