//! The record of one node.

pub mod agent;
pub mod agent_admission;
pub mod clamp_times;
pub mod deletion;
pub mod due;
pub mod effects;
pub mod event;
pub mod facts;
pub mod health;
pub mod hooks;
pub mod job;
pub mod job_history;
pub mod node;
pub mod options;
pub mod outage;
pub mod placing;
pub mod proof;
pub mod readiness;
pub mod redigest;
pub mod retries;
pub mod scheduled;
pub mod stage;
pub mod unconfirmed;

pub use self::{
    agent::{AgentFacts, AgentNews},
    agent_admission::Admission,
    deletion::{DeleteReason, Deletion},
    due::next_due,
    effects::{Ambiguity, Backoff, Pending, Retry},
    event::{About, Event, EventKind, Settlement, StepEnd},
    facts::{MemberFacts, SessionFacts, SessionStage},
    health::{Health, ProbeAnswer, ProbeStatus, ProbeVerdict},
    hooks::{HookFacts, HookMark},
    job_history::{Fetched, Finished, JobHistory},
    node::{AttemptSide, NodeRecord, SurgeAttempt},
    options::{NodeOptions, NodeOptionsTable},
    outage::Outage,
    proof::Checks,
    retries::{Retries, RetryProviders, delay, is_outage},
    stage::{FailureFacts, NodeStage, Remains, StageName},
};
pub use crate::effect::lease::{Endpoint, LeaseFacts, LeaseId, ProviderMetadata};
