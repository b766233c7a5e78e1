//! The request that starts a workload, and the progress reports of its bootstrap session.

use std::{sync::Arc, time::Duration};

use reconciler_model::{
    effect::NodeRequest,
    id::SessionId,
    observed::{Endpoint, LeaseFacts, SessionStage},
    redact::Redacted,
};
use serde::{Deserialize, Serialize};

/// A request to start a workload on a lease.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StartRequest {
    /// The attempt and its spec.
    pub request: NodeRequest,
    /// The lease to run the workload on.
    pub lease: LeaseFacts,
    /// The lease's endpoint, whose ports are substituted into the command and the environment.
    pub endpoint: Endpoint,
    /// The session's number within the attempt.
    pub session: SessionId,
    /// The total time limit for the verify commands.
    pub timeout: Duration,
}

/// A progress report of a bootstrap session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionObservation {
    /// The number of the report within its session, counting from 1.
    pub seq: u64,
    /// The stage that the session has reached.
    pub stage: SessionStage,
    /// A redacted line to show to the user.
    pub line: Option<Redacted>,
}

/// Receives the reports of a session. Never blocks.
pub type SessionSink = Arc<dyn Fn(SessionObservation) + Send + Sync>;
