//! The rules for one node.

pub(crate) mod admission;
pub mod decision;
mod exclusive;
pub(crate) mod hooks;
pub mod job;
pub mod next_step;
pub(crate) mod place;
pub(crate) mod probes;
pub(crate) mod reappeared;
pub(crate) mod resumed;
pub(crate) mod rules;
pub mod run_state;
mod scheduled;
pub(crate) mod serving_count;
pub mod together;
pub(crate) mod traffic;
pub mod trials;
pub(crate) mod unreachable;
pub(crate) mod withheld;
