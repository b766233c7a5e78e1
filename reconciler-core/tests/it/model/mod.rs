//! A naive second implementation of the reconciler, used as a test oracle.
//!
//! It keeps no counters, indexes or worklists, and reads only the fields of records and shapes.

mod budgets;
mod caution;
mod compare;
mod expiry;
mod fleets;
mod generator;
mod group;
mod hosted;
mod hosts;
mod maintenance;
mod migration;
mod missing_nodes;
mod moves;
mod node;
mod outages;
mod proof;
mod reappeared;
mod rules;
mod runs;
mod supply;
mod traffic;
mod update;

pub(crate) use compare::{agrees, agrees_with_checks};
pub(crate) use generator::{Generator, NOW};
pub(crate) use supply::Checks;
