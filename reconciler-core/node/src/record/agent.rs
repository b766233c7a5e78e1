//! The stored state of a workload's agent. Losing the agent says nothing about the workload.

use crate::{
    id::{AgentSeal, SessionId},
    time::Timestamp,
};
use serde::{Deserialize, Serialize};

/// The agent that joined.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AgentFacts {
    /// The session of the workload that the agent runs.
    pub session: SessionId,
    /// Distinguishes this agent from any other with the same token.
    pub seal: AgentSeal,
    /// When contact was lost, if it currently is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lost_since: Option<Timestamp>,
}

/// A change in an agent's connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AgentNews {
    /// The agent presented its token, and has this seal.
    Joined(AgentSeal),
    /// The agent has missed its heartbeats.
    Lost,
    /// The agent has reconnected.
    Back,
}
