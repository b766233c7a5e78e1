//! The responses of `GET /v1/health` and `GET /v1/ready`.

use reconciler_core::id::{Generation, PassNumber};
use serde::{Deserialize, Serialize};

use super::run::RunState;

/// A summary of a run's state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthView {
    /// The overall state.
    pub state: RunState,
    /// The last pass that did some work.
    pub pass: PassNumber,
    /// The generation of the live shape.
    pub generation: Generation,
    /// The number of desired nodes, excluding stopped ones.
    pub want: u32,
    /// The number of those that are ready.
    pub ready: u32,
    /// The number of slots and groups on hold.
    pub held: u32,
    /// The number of groups with nodes that are waiting for a dependency.
    pub gated: u32,
}

/// Whether the driver is ready: it owns the run and has listed every provider once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadyView {
    /// True if the driver is ready.
    pub ready: bool,
    /// The reason, if it is not.
    pub why: Option<String>,
}
