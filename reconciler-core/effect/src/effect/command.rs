//! The six commands that a provider can receive, with their arguments.

use alloc::{boxed::Box, sync::Arc};

use serde::{Deserialize, Serialize};

use super::{
    lease::{Endpoint, LeaseFacts, ProviderMetadata},
    manager_command::CommandKind,
};
use crate::{
    desired::{NodeSpec, Policy, compact_serde},
    id::{AttemptId, LogicalNodeId, RevisionDigest, SessionId, Uuid},
    time::Millis,
};

/// A lifecycle command for one node. There are exactly these six, and hooks are not among them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NodeManagerCommand {
    /// Allocate the node's resources without starting anything.
    CreateLease(NodeRequest),
    /// Ask where the lease can be reached.
    LookupEndpoint(LeaseFacts),
    /// Run the verify commands, then the workload.
    StartBootstrap {
        /// The node to start.
        request: Box<NodeRequest>,
        /// The lease to start it on.
        lease: LeaseFacts,
        /// Where the lease is reached.
        endpoint: Endpoint,
        /// The number of this session.
        session: SessionId,
        /// The time limit for all verify commands together.
        timeout: Millis,
    },
    /// The member joined: close its bootstrap session.
    BootstrapConvergenceObserved {
        /// The lease.
        lease: LeaseFacts,
        /// The session to close.
        session: SessionId,
        /// The provider's metadata for the workload.
        workload: ProviderMetadata,
    },
    /// Stop the session and its workload. This also stops a node that is already ready.
    CancelBootstrap {
        /// The lease.
        lease: LeaseFacts,
        /// The session.
        session: SessionId,
        /// The provider's metadata for the workload.
        workload: ProviderMetadata,
        /// The time between the stop signal and SIGKILL.
        grace: Millis,
    },
    /// Destroy the lease and free its resources.
    DestroyLease(LeaseFacts),
}

impl NodeManagerCommand {
    /// The command's time limit under `policy`.
    pub const fn timeout(&self, policy: &Policy) -> Millis {
        self.kind().timeout(policy)
    }

    /// The session that the command applies to, if any.
    pub const fn session(&self) -> Option<SessionId> {
        match self {
            Self::StartBootstrap { session, .. }
            | Self::BootstrapConvergenceObserved { session, .. }
            | Self::CancelBootstrap { session, .. } => Some(*session),
            Self::CreateLease(_) | Self::LookupEndpoint(_) | Self::DestroyLease(_) => None,
        }
    }

    /// The lease that the command applies to, if one exists yet.
    pub const fn lease(&self) -> Option<&LeaseFacts> {
        match self {
            Self::CreateLease(_) => None,
            Self::LookupEndpoint(lease)
            | Self::StartBootstrap { lease, .. }
            | Self::BootstrapConvergenceObserved { lease, .. }
            | Self::CancelBootstrap { lease, .. }
            | Self::DestroyLease(lease) => Some(lease),
        }
    }

    /// The kind of the command.
    pub const fn kind(&self) -> CommandKind {
        match self {
            Self::CreateLease(_) => CommandKind::CreateLease,
            Self::LookupEndpoint(_) => CommandKind::LookupEndpoint,
            Self::StartBootstrap { .. } => CommandKind::StartBootstrap,
            Self::BootstrapConvergenceObserved { .. } => CommandKind::BootstrapConvergenceObserved,
            Self::CancelBootstrap { .. } => CommandKind::CancelBootstrap,
            Self::DestroyLease(_) => CommandKind::DestroyLease,
        }
    }
}

/// Everything that a provider needs to know about an attempt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeRequest {
    /// The run.
    pub run: Uuid,
    /// The slot.
    pub slot: LogicalNodeId,
    /// The attempt.
    pub attempt: AttemptId,
    /// The revision that the attempt implements.
    pub revision: RevisionDigest,
    /// The definition of the node.
    #[serde(with = "compact_serde")]
    pub spec: Arc<NodeSpec>,
}
