//! The intent of an effect, and the results, inspections and listings that a provider returns.

use alloc::{boxed::Box, format, string::String, vec::Vec};
use core::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

pub use super::{
    action::Action,
    command::{NodeManagerCommand, NodeRequest},
    hook::{HookRun, HookSight, HookState},
    idempotency::idempotency_key,
    kind::ActionKind,
    lease::HandleFacts,
    lease_revision::{LeaseRevision, NoRevision},
    manager_command::CommandKind,
    workload::{ExitStatus, WorkloadState},
};
use super::{
    admission::Admission,
    lease::{Endpoint, LeaseFacts, ProviderMetadata},
};
use crate::{
    desired::HookPoint,
    id::{
        AttemptId, Fence, IdempotencyKey, LogicalNodeId, OperationId, ProviderName, RevisionDigest,
        StepId, Uuid,
    },
    redact::{Redacted, identifier},
    time::Millis,
};

/// The effect of one step, as it is journaled before it is sent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Intent {
    /// The operation that the step belongs to.
    pub operation: OperationId,
    /// The step.
    pub step: StepId,
    /// The fence under which the effect is sent.
    pub fence: Fence,
    /// The slot.
    pub slot: LogicalNodeId,
    /// The attempt.
    pub attempt: AttemptId,
    /// The provider that performs the effect.
    pub provider: ProviderName,
    /// The command or hook.
    pub action: Action,
    /// The idempotency key, which a repeat of the request also carries.
    pub key: IdempotencyKey,
    /// The effect's time limit.
    pub timeout: Millis,
    /// The evidence that the lease fits, if the provider's capacity is declared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub admission: Option<Box<Admission>>,
}

/// The result of a dispatched intent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EffectReport {
    /// The step.
    pub step: StepId,
    /// The slot.
    pub slot: LogicalNodeId,
    /// The attempt.
    pub attempt: AttemptId,
    /// The command or hook that was sent.
    pub command: ActionKind,
    /// The provider's response.
    pub result: EffectResult,
    /// An inspection made right after the effect, if the result alone is not conclusive.
    pub look: Option<Inspection>,
}

/// The result of a successful effect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
// A word-sized tag keeps the payload aligned, which makes it faster to copy.
#[repr(u64)]
pub enum EffectOutcome {
    /// `CreateLease` succeeded.
    Leased {
        /// The lease.
        lease: LeaseFacts,
        /// The endpoint, if it is already known.
        endpoint: Option<Endpoint>,
    },
    /// `LookupEndpoint` returned the endpoint, or `None` if there is none yet.
    Endpoint(Option<Endpoint>),
    /// `StartBootstrap` started the workload.
    Started {
        /// The provider's metadata for the workload.
        workload: ProviderMetadata,
    },
    /// `BootstrapConvergenceObserved` closed the session.
    Closed,
    /// `CancelBootstrap` stopped the session and its workload.
    Cancelled,
    /// `DestroyLease` was accepted. An inspection must still confirm that the lease is gone.
    Released,
    /// A hook exited with status 0.
    Hooked(HookPoint),
}

impl EffectOutcome {
    /// The command or hook that this outcome belongs to.
    pub const fn answers(&self) -> ActionKind {
        ActionKind::Command(match self {
            Self::Leased { .. } => CommandKind::CreateLease,
            Self::Endpoint(_) => CommandKind::LookupEndpoint,
            Self::Started { .. } => CommandKind::StartBootstrap,
            Self::Closed => CommandKind::BootstrapConvergenceObserved,
            Self::Cancelled => CommandKind::CancelBootstrap,
            Self::Released => CommandKind::DestroyLease,
            Self::Hooked(point) => return ActionKind::Hook(*point),
        })
    }
}

/// Whether a failed effect may have happened anyway.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Certainty {
    /// It definitely did not happen.
    Definite,
    /// It may have happened.
    Ambiguous,
}

/// The category of a failure. Retry decisions depend on this, never on the message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FailureClass {
    /// Credentials were refused.
    Auth,
    /// A quota is used up.
    Quota,
    /// The provider has no capacity at the moment.
    Capacity,
    /// The provider is rate limiting requests.
    RateLimited {
        /// How long to wait before the next request. With zero, only this request is repeated,
        /// after a backoff and with its message shown.
        retry_after: Millis,
    },
    /// The resource does not exist.
    NotFound,
    /// The request can never succeed.
    Invalid,
    /// The provider is unreachable, or the connection was lost.
    Unavailable,
    /// There was no response in time.
    TimedOut,
    /// The provider's code or program crashed.
    Crashed,
    /// The workload, a verify command or a hook failed.
    Workload,
    /// A driver with a newer fence owns the resource.
    Fenced,
    /// The effect was cancelled before it began because the driver is stopping. This is not a
    /// fault.
    Withdrawn,
}

impl Certainty {
    /// The name in the journal.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Definite => "definite",
            Self::Ambiguous => "ambiguous",
        }
    }
}

impl FailureClass {
    /// Every class. `RateLimited` is listed with a delay of zero.
    pub const ALL: [Self; 12] = [
        Self::Auth,
        Self::Quota,
        Self::Capacity,
        Self::RateLimited { retry_after: Millis::ZERO },
        Self::NotFound,
        Self::Invalid,
        Self::Unavailable,
        Self::TimedOut,
        Self::Crashed,
        Self::Workload,
        Self::Fenced,
        Self::Withdrawn,
    ];

    /// The name in the journal.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Auth => "auth",
            Self::Quota => "quota",
            Self::Capacity => "capacity",
            Self::RateLimited { .. } => "rate-limited",
            Self::NotFound => "not-found",
            Self::Invalid => "invalid",
            Self::Unavailable => "unavailable",
            Self::TimedOut => "timed-out",
            Self::Crashed => "crashed",
            Self::Workload => "workload",
            Self::Fenced => "fenced",
            Self::Withdrawn => "withdrawn",
        }
    }
}

/// A failure without its message. It is stored with the failed step as `CLASS/CERTAINTY`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FailureKind {
    /// The category of the failure.
    pub class: FailureClass,
    /// Whether the effect may have happened anyway.
    pub certainty: Certainty,
}

impl fmt::Display for FailureKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.class.as_str(), self.certainty.as_str())
    }
}

/// A text is not a valid [`FailureKind`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("unknown failure kind")]
pub struct UnknownFailure;

impl FromStr for FailureKind {
    type Err = UnknownFailure;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (class, certainty) = text.split_once('/').ok_or(UnknownFailure)?;
        let class = FailureClass::ALL.into_iter().find(|known| known.as_str() == class);
        let certainty = [Certainty::Definite, Certainty::Ambiguous]
            .into_iter()
            .find(|known| known.as_str() == certainty);
        class
            .zip(certainty)
            .map(|(class, certainty)| Self { class, certainty })
            .ok_or(UnknownFailure)
    }
}

/// A failed effect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EffectFailure {
    /// Whether the effect may have happened anyway.
    pub certainty: Certainty,
    /// The category of the failure.
    pub class: FailureClass,
    /// The provider's message, redacted.
    pub message: Redacted,
}

/// The result of an effect.
pub type EffectResult = Result<EffectOutcome, EffectFailure>;

/// The result of inspecting one attempt by its id.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Inspection {
    /// The inspection failed, so nothing can be concluded.
    Unknown {
        /// The reason.
        why: Redacted,
    },
    /// The provider confirms that the attempt does not exist. This is proof of absence.
    Absent,
    /// The attempt exists.
    Present {
        /// The lease.
        lease: LeaseFacts,
        /// The endpoint, if it is known.
        endpoint: Option<Endpoint>,
        /// The state of the workload.
        workload: WorkloadState,
        /// The most recently started hook.
        #[serde(default)]
        hook: HookSight,
    },
}

impl Inspection {
    /// The reason to give in [`Inspection::Unknown`] when a lease is not found, but is too new for that to prove anything.
    ///
    /// Such an inspection does not count towards the three tries after which a slot is held.
    pub const NOT_VISIBLE_YET: &str = "not found, but too new to be visible for certain";
}

/// One resource in a listing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OwnedLease {
    /// The slot that the resource is labelled with.
    pub slot: LogicalNodeId,
    /// The attempt that the resource is labelled with.
    pub attempt: Uuid,
    /// The fence under which it was created.
    pub fence: Fence,
    /// The revision that it was created from, if the provider reports that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revision: Option<LeaseRevision>,
    /// The lease.
    pub lease: LeaseFacts,
    /// The endpoint, if the listing includes it.
    pub endpoint: Option<Endpoint>,
    /// The state of the workload, or `Unknown` if the listing does not include it.
    pub workload: WorkloadState,
    /// Details for an operator who has to remove the resource by hand.
    #[serde(default)]
    pub site: Site,
}

impl OwnedLease {
    /// Whether the lease is known to have been created from a revision other than `wanted`.
    pub fn is_other_than(&self, wanted: RevisionDigest) -> bool {
        self.revision.is_some_and(|revision| revision.is_other_than(wanted))
    }

    /// The id and location of the lease, in one line.
    pub fn description(&self) -> String {
        let id = identifier(self.lease.id.as_str());
        match self.site.place.as_str() {
            "" => id,
            place => format!("{id} ({place})"),
        }
    }
}

/// Where an operator finds a lease, and what else the provider knows about it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Site {
    /// The location at the provider, such as a process or container. Empty if the id is enough.
    pub place: Redacted,
    /// Whether the provider guarantees that nothing runs there and that it occupies only its name.
    pub spent: bool,
    /// Whether ownership rests on labels that a copy would also carry.
    ///
    /// Such a lease counts as ours only if a record has its id.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub unproven: bool,
}

/// A listing of all the resources that a provider has for this run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Listing {
    /// The provider guarantees that nothing is missing.
    Complete(Vec<OwnedLease>),
    /// Some resources may be missing, so only presence can be concluded, not absence.
    Partial(Vec<OwnedLease>, Redacted),
    /// The listing failed, so nothing can be concluded.
    Unknown(Redacted),
}
