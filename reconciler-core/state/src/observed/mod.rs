//! Observed state: a record for each slot, and the groups and providers that they belong to.

mod access;
#[doc(hidden)]
pub mod answers;
mod clock;
mod cluster;
#[doc(hidden)]
pub mod conditions;
#[cfg(feature = "fixture")]
pub mod draft;
#[doc(hidden)]
pub mod gateways;
mod gpus;
mod group;
mod history;
pub mod image_checks;
pub(crate) mod index;
mod listings;
pub mod load;
pub mod node;
mod outage;
#[doc(hidden)]
pub mod pages;
mod prices;
mod resources;
mod retries;
mod rollout;
mod rollouts;
mod scheduled;

pub use cluster::{ClusterState, ProviderState};
#[doc(hidden)]
pub use gpus::{DeviceMemory, GpuMemory, GpuSurvey, GpuSurveys};
pub use group::GroupState;
pub use index::{node_map::Fleet, shared::Shared, slot_set::Slots};
pub(crate) use listings::Sighting;
#[doc(hidden)]
pub use listings::Unconfirmed;
#[doc(hidden)]
pub use load::LoadReading;
#[doc(hidden)]
pub use node::proof::MissingProof;
pub(crate) use outage::Outages;
pub use prices::Prices;
pub use reconciler_node::record::{
    About, Admission, AgentFacts, AgentNews, Ambiguity, AttemptSide, Backoff, DeleteReason,
    Deletion, Event, EventKind, FailureFacts, Health, HookFacts, HookMark, MemberFacts, NodeRecord,
    NodeStage, Outage, Pending, ProbeAnswer, ProbeStatus, ProbeVerdict, Remains, Retry,
    SessionFacts, SessionStage, Settlement, StageName, StepEnd, SurgeAttempt, delay, next_due,
};
#[doc(hidden)]
pub use reconciler_node::record::{Checks, NodeOptions, NodeOptionsTable, job};
pub use rollout::{DeadlinePause, Failing, Freeze, Hooked, Prior, RollbackUnavailable, Rollout};

#[doc(hidden)]
pub use crate::compat::observed::*;
pub use crate::effect::lease::{Endpoint, LeaseFacts, LeaseId, ProviderMetadata};
#[doc(hidden)]
pub use node::resumption::Unsettled;
