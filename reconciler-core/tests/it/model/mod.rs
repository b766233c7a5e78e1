//! A naive second implementation of the reconciler, used as a test oracle.
//!
//! It keeps no counters, indexes or worklists, and reads only the fields of records and shapes.

mod compare;
mod fleets;
mod generator;
mod group;
mod limits;
mod missing_nodes;
mod node;
mod reappeared;
mod rules;
mod update;

pub(crate) use compare::agrees;
pub(crate) use generator::{Generator, NOW};
