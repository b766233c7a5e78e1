//! Explains the state of a node or a cluster.

pub(crate) mod blockers;
pub(crate) mod cluster;
pub(crate) mod converged;
pub(crate) mod inputs;
pub(crate) mod node;
pub(crate) mod probes;
pub(crate) mod reason;
mod reason_text;
