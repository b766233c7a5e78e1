//! The ten lifecycle stages. Each carries exactly the facts that are valid in it.

use crate::{
    effect::{
        FailureClass,
        lease::{Endpoint, LeaseFacts, ProviderMetadata},
    },
    id::SessionId,
    record::facts::{MemberFacts, SessionFacts},
    redact::Redacted,
    time::Timestamp,
};
use serde::{Deserialize, Serialize};

/// The lifecycle stage of an attempt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "name", rename_all = "kebab-case")]
// With an explicit tag and fields in order, the stage is one word to read and the lease never
// moves.
#[repr(u64)]
pub enum NodeStage {
    /// The attempt has no lease: it is new, or its lease was destroyed. `CreateLease` comes next.
    New,
    /// `CreateLease` was sent. The stage ends with its result, or when an inspection finds the
    /// lease.
    LeaseRequested,
    /// The lease exists. `LookupEndpoint` comes next, or `StartBootstrap` if the endpoint is known.
    LeaseCreated {
        /// The lease.
        lease: LeaseFacts,
        /// The endpoint, if the provider returned it with the lease.
        endpoint: Option<Endpoint>,
        /// When to look up the endpoint again.
        probe_at: Option<Timestamp>,
    },
    /// The endpoint is known, or the workload was stopped. `StartBootstrap` comes next.
    EndpointKnown {
        /// The lease.
        lease: LeaseFacts,
        /// Where the node is reached.
        endpoint: Endpoint,
    },
    /// The workload was started. The stage ends when it joins, exits, or times out.
    BootstrapRunning {
        /// The lease.
        lease: LeaseFacts,
        /// Where the node is reached.
        endpoint: Endpoint,
        /// The bootstrap session.
        session: SessionFacts,
        /// When the workload counts as joined if it is still running.
        settle_at: Timestamp,
    },
    /// The workload has joined. `BootstrapConvergenceObserved` comes next.
    SwactorJoined {
        /// The lease.
        lease: LeaseFacts,
        /// Where the node is reached.
        endpoint: Endpoint,
        /// The session, still open.
        session: SessionFacts,
        /// When the workload joined.
        joined_at: Timestamp,
    },
    /// The session is closed. The node is ready, and becomes stable at `stable_at`.
    HandedOff {
        /// The lease.
        lease: LeaseFacts,
        /// Where the node is reached.
        endpoint: Endpoint,
        /// The node that joined.
        member: MemberFacts,
        /// When the node counts as stable.
        stable_at: Timestamp,
    },
    /// The steady state: the node has been ready for the stable interval, or its job has completed.
    Dormant {
        /// The lease.
        lease: LeaseFacts,
        /// Where the node is reached.
        endpoint: Endpoint,
        /// The node that joined.
        member: MemberFacts,
        /// When the job's workload exited successfully, if it has.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        completed: Option<Timestamp>,
    },
    /// The attempt definitely failed or was confirmed lost. Its remains are cleaned up next.
    Failed {
        /// The failure.
        failure: FailureFacts,
        /// The resources that still need cleaning up.
        remains: Remains,
    },
    /// Nothing of the attempt is left. A new attempt follows, or the record is removed.
    Destroyed {
        /// When the attempt was destroyed.
        at: Timestamp,
        /// The failure that ended it, if any.
        failure: Option<FailureFacts>,
    },
}

/// The failure of an attempt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailureFacts {
    /// When it failed.
    pub at: Timestamp,
    /// The category of the failure.
    pub class: FailureClass,
    /// The error message, redacted.
    pub message: Redacted,
}

/// The resources that a failed attempt still owns.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum Remains {
    /// Nothing.
    Nothing,
    /// A lease without a workload.
    Lease {
        /// The lease.
        lease: LeaseFacts,
    },
    /// A lease and a session whose workload may still run.
    Session {
        /// The lease.
        lease: LeaseFacts,
        /// The session.
        session: SessionFacts,
    },
}

/// A stage without its facts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StageName {
    /// `New`.
    New,
    /// `LeaseRequested`.
    LeaseRequested,
    /// `LeaseCreated`.
    LeaseCreated,
    /// `EndpointKnown`.
    EndpointKnown,
    /// `BootstrapRunning`.
    BootstrapRunning,
    /// `SwactorJoined`.
    SwactorJoined,
    /// `HandedOff`.
    HandedOff,
    /// `Dormant`.
    Dormant,
    /// `Failed`.
    Failed,
    /// `Destroyed`.
    Destroyed,
}

impl StageName {
    /// Every stage, in lifecycle order.
    pub const ALL: [Self; 10] = [
        Self::New,
        Self::LeaseRequested,
        Self::LeaseCreated,
        Self::EndpointKnown,
        Self::BootstrapRunning,
        Self::SwactorJoined,
        Self::HandedOff,
        Self::Dormant,
        Self::Failed,
        Self::Destroyed,
    ];

    /// The stage's name in lower case with hyphens.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::New => "new",
            Self::LeaseRequested => "lease-requested",
            Self::LeaseCreated => "lease-created",
            Self::EndpointKnown => "endpoint-known",
            Self::BootstrapRunning => "bootstrap-running",
            Self::SwactorJoined => "swactor-joined",
            Self::HandedOff => "handed-off",
            Self::Dormant => "dormant",
            Self::Failed => "failed",
            Self::Destroyed => "destroyed",
        }
    }
}

impl StageName {
    /// The stage's name in text for people. JSON and the journal have [`Self::as_str`].
    #[doc(hidden)]
    pub const fn word(self) -> &'static str {
        match self {
            Self::New => "new",
            Self::LeaseRequested => "leasing",
            Self::LeaseCreated => "leased",
            Self::EndpointKnown => "located",
            Self::BootstrapRunning => "starting",
            Self::SwactorJoined => "joined",
            Self::HandedOff => "running",
            Self::Dormant => "stable",
            Self::Failed => "failed",
            Self::Destroyed => "destroyed",
        }
    }

    /// The stage as a plan records it. Becoming stable changes no step, so it must not make a plan
    /// stale.
    #[doc(hidden)]
    #[must_use]
    pub const fn as_planned(self) -> Self {
        if matches!(self, Self::HandedOff) { Self::Dormant } else { self }
    }
}

impl NodeStage {
    /// The stage without its facts.
    pub const fn name(&self) -> StageName {
        match self {
            Self::New => StageName::New,
            Self::LeaseRequested => StageName::LeaseRequested,
            Self::LeaseCreated { .. } => StageName::LeaseCreated,
            Self::EndpointKnown { .. } => StageName::EndpointKnown,
            Self::BootstrapRunning { .. } => StageName::BootstrapRunning,
            Self::SwactorJoined { .. } => StageName::SwactorJoined,
            Self::HandedOff { .. } => StageName::HandedOff,
            Self::Dormant { .. } => StageName::Dormant,
            Self::Failed { .. } => StageName::Failed,
            Self::Destroyed { .. } => StageName::Destroyed,
        }
    }

    /// Whether the node has joined and its session is closed.
    pub const fn is_ready(&self) -> bool {
        matches!(self, Self::HandedOff { .. } | Self::Dormant { .. })
    }

    /// Whether the workload of a job has exited successfully.
    pub const fn is_completed(&self) -> bool {
        matches!(self, Self::Dormant { completed: Some(_), .. })
    }

    /// Whether a workload was started and is not known to have exited.
    pub const fn has_workload(&self) -> bool {
        match self {
            Self::BootstrapRunning { .. }
            | Self::SwactorJoined { .. }
            | Self::HandedOff { .. }
            | Self::Dormant { completed: None, .. }
            | Self::Failed { remains: Remains::Session { .. }, .. } => true,
            Self::New
            | Self::LeaseRequested
            | Self::LeaseCreated { .. }
            | Self::EndpointKnown { .. }
            | Self::Dormant { completed: Some(_), .. }
            | Self::Failed { remains: Remains::Lease { .. } | Remains::Nothing, .. }
            | Self::Destroyed { .. } => false,
        }
    }

    /// The provider's metadata for the workload, in the stages of a live attempt that have one.
    pub const fn workload(&self) -> Option<&ProviderMetadata> {
        match self {
            Self::BootstrapRunning { session, .. } | Self::SwactorJoined { session, .. } => {
                Some(&session.workload)
            }
            Self::HandedOff { member, .. } | Self::Dormant { member, completed: None, .. } => {
                Some(&member.workload)
            }
            Self::New
            | Self::LeaseRequested
            | Self::LeaseCreated { .. }
            | Self::EndpointKnown { .. }
            | Self::Dormant { completed: Some(_), .. }
            | Self::Failed { .. }
            | Self::Destroyed { .. } => None,
        }
    }

    /// The session of the workload, in the stages of a live attempt that have one.
    pub const fn session(&self) -> Option<SessionId> {
        match self {
            Self::BootstrapRunning { session, .. } | Self::SwactorJoined { session, .. } => {
                Some(session.id)
            }
            Self::HandedOff { member, .. } | Self::Dormant { member, completed: None, .. } => {
                Some(member.session)
            }
            Self::New
            | Self::LeaseRequested
            | Self::LeaseCreated { .. }
            | Self::EndpointKnown { .. }
            | Self::Dormant { completed: Some(_), .. }
            | Self::Failed { .. }
            | Self::Destroyed { .. } => None,
        }
    }

    /// The lease, in the stages that own one.
    pub const fn lease(&self) -> Option<&LeaseFacts> {
        match self {
            Self::LeaseCreated { lease, .. }
            | Self::EndpointKnown { lease, .. }
            | Self::BootstrapRunning { lease, .. }
            | Self::SwactorJoined { lease, .. }
            | Self::HandedOff { lease, .. }
            | Self::Dormant { lease, .. }
            | Self::Failed {
                remains: Remains::Lease { lease } | Remains::Session { lease, .. },
                ..
            } => Some(lease),
            Self::New
            | Self::LeaseRequested
            | Self::Failed { remains: Remains::Nothing, .. }
            | Self::Destroyed { .. } => None,
        }
    }

    #[doc(hidden)]
    pub const fn lease_mut(&mut self) -> Option<&mut LeaseFacts> {
        match self {
            Self::LeaseCreated { lease, .. }
            | Self::EndpointKnown { lease, .. }
            | Self::BootstrapRunning { lease, .. }
            | Self::SwactorJoined { lease, .. }
            | Self::HandedOff { lease, .. }
            | Self::Dormant { lease, .. }
            | Self::Failed {
                remains: Remains::Lease { lease } | Remains::Session { lease, .. },
                ..
            } => Some(lease),
            Self::New
            | Self::LeaseRequested
            | Self::Failed { remains: Remains::Nothing, .. }
            | Self::Destroyed { .. } => None,
        }
    }

    /// The endpoint, in the stages that know one.
    pub const fn endpoint(&self) -> Option<&Endpoint> {
        match self {
            Self::LeaseCreated { endpoint, .. } => endpoint.as_ref(),
            Self::EndpointKnown { endpoint, .. }
            | Self::BootstrapRunning { endpoint, .. }
            | Self::SwactorJoined { endpoint, .. }
            | Self::HandedOff { endpoint, .. }
            | Self::Dormant { endpoint, .. } => Some(endpoint),
            Self::New | Self::LeaseRequested | Self::Failed { .. } | Self::Destroyed { .. } => None,
        }
    }
}
