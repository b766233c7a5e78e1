//! The session and member facts that some stages carry.

use crate::{effect::lease::ProviderMetadata, id::SessionId, time::Timestamp};
use serde::{Deserialize, Serialize};

/// The progress of a bootstrap session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SessionStage {
    /// The session exists.
    Created,
    /// Its output is being read.
    StdoutStreaming,
    /// A verify command is running.
    BootChecking,
    /// The workload is being started.
    SwactorStarting,
    /// The workload is running and has not joined yet.
    WaitingForSwactorJoin,
    /// The workload has joined.
    Converged,
    /// The session is over.
    Closed,
    /// A verify command failed.
    BootCheckFailed,
    /// The workload could not be started, or exited too soon.
    StartFailed,
    /// The workload did not join in time.
    SwactorJoinFailed,
    /// The workload's output could not be read.
    StreamError,
    /// The session was cancelled.
    Cancelled,
}

/// A running bootstrap session and its workload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionFacts {
    /// The session's number within the attempt.
    pub id: SessionId,
    /// The last stage that it reported.
    pub stage: SessionStage,
    /// The last sequence number that it reported. It never decreases.
    pub seq: u64,
    /// When its workload was started.
    pub started_at: Timestamp,
    /// The provider's metadata for the workload.
    pub workload: ProviderMetadata,
}

/// A node that has joined.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberFacts {
    /// The session through which it joined, which has since been closed.
    pub session: SessionId,
    /// When it joined.
    pub joined_at: Timestamp,
    /// When it became ready.
    pub ready_at: Timestamp,
    /// The provider's metadata for the workload.
    pub workload: ProviderMetadata,
}
