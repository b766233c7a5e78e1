//! Orders the steps of a plan.

pub(crate) mod dependency_edges;
pub(crate) mod order;
pub(crate) mod predecessors;
pub(crate) mod steps;
