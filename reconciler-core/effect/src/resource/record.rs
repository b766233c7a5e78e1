//! The observed state of one resource.

use alloc::sync::Arc;

use serde::{Deserialize, Serialize};

pub use crate::desired::resources::action::ResourceAction;
use crate::{
    desired::{ResourceSpec, compact_serde::is_default, resources::kind},
    effect::lease::ProviderMetadata,
    id::{Fence, ResourceId},
    redact::Redacted,
    time::Timestamp,
};

/// The number of consecutive failures after which a command stops waiting for a resource.
const TRIES_AWAITED: u32 = 4;

/// An effect that is journaled and has no known outcome yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ResourceIntent {
    /// The effect.
    pub action: ResourceAction,
    /// The fence of the driver that sent it.
    pub fence: Fence,
    /// True if the outcome was lost, so that the resource must be inspected.
    #[serde(default, skip_serializing_if = "is_default")]
    pub unknown: bool,
}

/// What is known about the existence of a resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum ResourceState {
    /// It has not been created, or it was removed.
    Absent,
    /// It exists, but may not match its spec.
    Outdated,
    /// It exists and matches its spec.
    Ready,
    /// It existed, and is confirmed gone although Levelhead did not remove it.
    Lost,
}

/// The latest failure of an effect or an inspection.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ResourceFailure {
    /// The cause.
    pub message: Redacted,
    /// The number of consecutive failures.
    pub tries: u32,
    /// True if a retry is unlikely to help until someone acts, as with a port that is in use.
    pub needs_operator: bool,
    /// The time of the next try.
    pub retry_at: Timestamp,
    /// True for the network of a job whose machines are not on offer. That is a wait.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub(super) awaits_offer: bool,
}

impl ResourceFailure {
    /// True if waiting for the next retry is pointless.
    #[doc(hidden)]
    pub const fn is_persistent(&self) -> bool {
        self.needs_operator || (self.tries >= TRIES_AWAITED && !self.awaits_offer)
    }
}

/// The record of one resource. It is the resource's finalizer: it is dropped only after the
/// resource is confirmed gone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ResourceRecord {
    /// The resource.
    pub id: ResourceId,
    /// The spec that was last applied, or is being applied.
    pub spec: Arc<ResourceSpec>,
    /// Whether it exists.
    pub state: ResourceState,
    /// What its handler reported, such as [`Self::LOCATION`].
    #[serde(default, skip_serializing_if = "is_default")]
    pub handle: ProviderMetadata,
    /// The effect in flight.
    #[serde(default, skip_serializing_if = "is_default")]
    pub pending: Option<ResourceIntent>,
    /// The latest failure, until an effect succeeds.
    #[serde(default, skip_serializing_if = "is_default")]
    pub failure: Option<ResourceFailure>,
    /// The deletion that a person confirmed. Only a resource with data needs one.
    #[serde(default, skip_serializing_if = "is_default")]
    pub deletion: Option<ResourceAction>,
}

/// The status of a resource as it is shown to people.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum ResourceStatus {
    /// It is about to be created or changed.
    Pending,
    /// It can be used.
    Ready,
    /// An effect failed and will be retried.
    Failing,
    /// It is being removed, or waits for its last node.
    Terminating,
    /// It is no longer wanted, and stays because it holds data.
    Kept,
    /// Its data is gone.
    Lost,
}

impl ResourceStatus {
    /// Every status.
    pub const ALL: &[Self] =
        &[Self::Pending, Self::Ready, Self::Failing, Self::Terminating, Self::Kept, Self::Lost];

    /// The name in JSON and in output.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Pending => "pending",
            Self::Ready => "ready",
            Self::Failing => "failing",
            Self::Terminating => "terminating",
            Self::Kept => "kept",
            Self::Lost => "lost",
        }
    }
}

impl ResourceRecord {
    /// The entry of [`Self::handle`] that says where the resource is: the `HOST:PORT` of a service,
    /// the name of a network at its backend, or the directory or backend name of a volume.
    pub const LOCATION: &str = "location";

    /// The record of a resource that has not been created.
    pub fn new(id: ResourceId, spec: Arc<ResourceSpec>) -> Self {
        Self {
            id,
            spec,
            state: ResourceState::Absent,
            handle: ProviderMetadata::default(),
            pending: None,
            failure: None,
            deletion: None,
        }
    }

    /// Where the resource is, once it has been created.
    pub fn location(&self) -> Option<&str> {
        self.handle.get(Self::LOCATION)
    }

    /// True if new nodes may use the resource as `wanted` declares it.
    pub fn is_ready(&self, wanted: &ResourceSpec) -> bool {
        self.is_usable() && self.deletion.is_none() && *self.spec == *wanted
    }

    /// True if it exists as its recorded spec says, with no effect in flight.
    #[doc(hidden)]
    pub fn is_usable(&self) -> bool {
        self.state == ResourceState::Ready && self.pending.is_none()
    }

    /// True if `wanted` replaces it once it has no nodes. Nodes are still created with it until
    /// then, or a changed setting would keep failed nodes from being repaired.
    #[doc(hidden)]
    pub fn serves_until_replaced_by(&self, wanted: &ResourceSpec) -> bool {
        let rules = kind::of(&self.spec);
        let is_replaced = !rules.holds_data() && !rules.can_update_to(wanted);
        let site = |spec: &ResourceSpec| spec.as_volume().and_then(|volume| volume.site.clone());
        is_replaced
            && self.is_usable()
            && (self.spec.provider(), site(&self.spec)) == (wanted.provider(), site(wanted))
    }

    /// True if it was never created, was removed, or is lost.
    pub const fn is_gone(&self) -> bool {
        matches!(self.state, ResourceState::Absent | ResourceState::Lost)
    }

    /// True if it is removed only after a confirmed deletion.
    pub fn holds_data(&self) -> bool {
        kind::of(&self.spec).holds_data()
    }

    /// The status to show. `wanted` is `None` if it is undeclared or the run is down.
    pub fn status(&self, wanted: Option<&ResourceSpec>) -> ResourceStatus {
        match wanted {
            _ if self.failure.is_some() => ResourceStatus::Failing,
            _ if self.deletion.is_some() => ResourceStatus::Terminating,
            _ if self.state == ResourceState::Lost && self.holds_data() => ResourceStatus::Lost,
            Some(wanted) if self.is_ready(wanted) => ResourceStatus::Ready,
            Some(_) => ResourceStatus::Pending,
            None if self.holds_data() => ResourceStatus::Kept,
            None => ResourceStatus::Terminating,
        }
    }
}
