//! The rules for one node.

pub(crate) mod admission;
pub(crate) mod decision;
mod exclusive;
pub(crate) mod hooks;
pub(crate) mod job;
pub(crate) mod next_step;
pub(crate) mod place;
pub(crate) mod probes;
pub(crate) mod reappeared;
pub(crate) mod resumed;
pub(crate) mod rules;
pub(crate) mod run_state;
mod scheduled;
pub(crate) mod serving_count;
pub(crate) mod together;
pub(crate) mod traffic;
pub(crate) mod trials;
pub(crate) mod unreachable;
pub(crate) mod withheld;
