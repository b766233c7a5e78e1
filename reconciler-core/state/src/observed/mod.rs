//! Observed state: a record for each slot, and the groups and providers that they belong to.

mod access;
#[doc(hidden)]
pub mod answers;
mod clamp_times;
mod clock;
mod cluster;
#[doc(hidden)]
pub mod conditions;
#[cfg(feature = "fixture")]
pub mod draft;
mod event;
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
pub use event::{About, Event, EventKind, Settlement, StepEnd};
#[doc(hidden)]
pub use gpus::{GpuSurvey, GpuSurveys};
pub use group::GroupState;
pub use index::{node_map::Fleet, shared::Shared, slot_set::Slots};
pub(crate) use listings::Sighting;
#[doc(hidden)]
pub use listings::Unconfirmed;
#[doc(hidden)]
pub use load::LoadReading;
#[doc(hidden)]
pub use node::options::{NodeOptions, NodeOptionsTable};
#[doc(hidden)]
pub use node::proof::{Checks, MissingProof};
pub use node::{
    agent::{AgentFacts, AgentNews},
    agent_admission::Admission,
    deletion::{DeleteReason, Deletion},
    due::next_due,
    effects::{Ambiguity, Backoff, Pending, Retry},
    facts::{MemberFacts, SessionFacts, SessionStage},
    health::{Health, ProbeAnswer, ProbeStatus, ProbeVerdict},
    hooks::{HookFacts, HookMark},
    record::{AttemptSide, NodeRecord, SurgeAttempt},
    stage::{FailureFacts, NodeStage, Remains, StageName},
};
pub use outage::Outage;
pub(crate) use outage::Outages;
pub use prices::Prices;
pub use retries::delay;
pub(crate) use retries::{Retries, RetryProviders, is_outage};
pub use rollout::{DeadlinePause, Failing, Freeze, Hooked, Prior, RollbackUnavailable, Rollout};

#[doc(hidden)]
pub use crate::compat::observed::*;
pub use crate::effect::lease::{Endpoint, LeaseFacts, LeaseId, ProviderMetadata};
#[doc(hidden)]
pub use node::resumption::Unsettled;
