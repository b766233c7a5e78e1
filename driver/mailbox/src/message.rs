//! The messages that the event loop receives.

use std::sync::Weak;

use checkpoint::model::event::Subject;
use driver_planner::plan::prerequisites::Checks;
use driver_protocol::{
    Accepted, Change, Edit, OutputView, Plan, Refusal, ReleaseView,
    data_task::{DataCall, DataProgress},
    requester::{Consent, Requester},
};
use executor_dispatch::Report;
use executor_plugin::{Warning, permit::Permit};
use reconciler_core::{
    id::{GroupId, LogicalNodeId, PlanHash, ProviderName, ResourceId},
    observed::{GpuSurveys, LoadReading},
    resource::ResourceFact,
    supply::ImageVerdict,
};
use tokio::sync::oneshot;

use super::agent::AgentEvent;

/// The reason for stopping a driver.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StopReason {
    /// SIGINT, usually from a terminal (exit code 130).
    Interrupted,
    /// SIGTERM (exit code 143).
    Terminated,
    /// The driver's work is done.
    Done,
}

/// An input of the event loop.
#[derive(Debug)]
pub enum Message {
    /// The dispatcher has a result or an observation.
    Report(Report),
    Agent(AgentEvent),
    /// A call for a volume, network or service has a result.
    Resource(ResourceId, ResourceFact),
    /// A resource may be gone.
    ResourceSuspect(ResourceId),
    /// The journal has the result of a commit.
    Committed,
    /// The config file may have changed.
    FileChanged,
    Request(Request),
    /// The backends have been identified for this request.
    Refreshed(Request),
    /// The load of a group with `autoscale` was read.
    Load(GroupId, LoadReading),
    /// Providers have looked for their GPUs, perhaps for a request.
    Surveyed(
        Vec<(ProviderName, GpuSurveys, reconciler_core::observed::GpuMemory)>,
        Option<Request>,
    ),
    Checked(Box<Checked>),
    /// Images were checked against the supply policy.
    Verified(Occasion, Vec<ImageVerdict>),
    /// Work beside the steps has ended, or has news.
    Work,
    /// The warnings of a provider changed.
    Warnings(ProviderName, Vec<Warning>),
    /// The space in etcd, if it could be read.
    Space(Option<checkpoint::etcd::Space>),
    /// The client of a one-off command is gone.
    Unattended,
    /// A task of a feature has something to report, such as a delivery that fails.
    News,
    Stop(StopReason),
    /// The machine shuts down: its nodes must stop, and then the driver.
    Shutdown,
}

/// The reason for a supply-chain check that is not part of a confirmed plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Occasion {
    Start,
    Update,
    Restart,
    Effect,
    RefusedPlan,
}

impl Occasion {
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Start => "at the driver's start",
            Self::Update => "before replacing nodes",
            Self::Restart => "before restarting nodes",
            Self::Effect => "before starting a node",
            Self::RefusedPlan => "for a refused plan",
        }
    }
}

/// The result of checking the images or secrets of a change.
#[derive(Debug)]
pub struct Checked {
    pub then: DeferredApply,
    pub result: Result<Checks, Refusal>,
    /// The release that the change is, once its machines have been prepared.
    pub release: Option<u64>,
}

/// A change that is confirmed once its images and secrets are available.
#[derive(Debug)]
pub enum DeferredApply {
    /// A client's request.
    Apply { change: Change, consent: Consent, source: Requester, answer: Responder<Accepted> },
    /// The content of the watched config file.
    File(Edit),
}

/// Sends the response to a request.
pub type Responder<T> = oneshot::Sender<Result<T, Refusal>>;

/// A request from a client.
#[derive(Debug)]
pub enum Request {
    /// Plans an edit.
    Plan(Change, Responder<Plan>),
    /// Confirms a plan.
    Apply { change: Change, consent: Consent, source: Requester, answer: Responder<Accepted> },
    /// Gets the last output that a slot's agent reported.
    Output(LogicalNodeId, Responder<OutputView>),
    /// Journals an event about work outside the event loop, and returns the permit for that work.
    Record { subject: Subject, kind: &'static str, text: String, answer: Responder<Permit> },
    /// Keeps the rented machine of a slot while a person's command runs there.
    KeepMachine(LogicalNodeId, Responder<()>),
    /// Adds a one-off group that is made from `of`, for as long as `client` exists.
    OneOff { of: GroupId, who: String, client: Weak<()>, answer: Responder<GroupId> },
    /// Begins, follows or cancels a backup, a restore or a deletion of slot data.
    Data(DataCall, Responder<DataProgress>),
    /// Starts, follows or cancels a test of a provider.
    Doctor(crate::doctor::Call, Responder<crate::doctor::Progress>),
    /// Checks that the event loop is responsive and not blocked on the journal.
    Ping(Responder<()>),
    /// Inspects a slot or group, and ends its holds if `confirm` is their hash.
    Release { subject: String, confirm: Option<PlanHash>, answer: Responder<ReleaseView> },
}

impl Request {
    /// The edit, if this is a request to plan or apply.
    pub fn edit(&self) -> Option<&Edit> {
        self.change().map(|change| &change.edit)
    }

    /// The change, if this is a request to plan or apply.
    pub const fn change(&self) -> Option<&Change> {
        match self {
            Self::Plan(change, _) | Self::Apply { change, .. } => Some(change),
            Self::Output(..)
            | Self::Data(..)
            | Self::Doctor(..)
            | Self::OneOff { .. }
            | Self::Record { .. }
            | Self::KeepMachine(..)
            | Self::Ping(_)
            | Self::Release { .. } => None,
        }
    }

    /// True if the request needs a commit.
    pub const fn writes(&self) -> bool {
        matches!(
            self,
            Self::Apply { .. }
                | Self::Data(..)
                | Self::Doctor(crate::doctor::Call::Start(_), _)
                | Self::OneOff { .. }
                | Self::Record { .. }
                | Self::KeepMachine(..)
                | Self::Release { confirm: Some(_), .. }
        )
    }

    /// Responds with `refusal`.
    pub fn refuse(self, refusal: &Refusal) {
        // Sending fails only if the client has disconnected.
        match self {
            Self::Plan(_, answer) => drop(answer.send(Err(refusal.clone()))),
            Self::Output(_, answer) => drop(answer.send(Err(refusal.clone()))),
            Self::OneOff { answer, .. } => drop(answer.send(Err(refusal.clone()))),
            Self::Data(_, answer) => drop(answer.send(Err(refusal.clone()))),
            Self::Doctor(_, answer) => drop(answer.send(Err(refusal.clone()))),
            Self::Ping(answer) | Self::KeepMachine(_, answer) => {
                drop(answer.send(Err(refusal.clone())));
            }
            Self::Record { answer, .. } => drop(answer.send(Err(refusal.clone()))),
            Self::Apply { answer, .. } => drop(answer.send(Err(refusal.clone()))),
            Self::Release { answer, .. } => drop(answer.send(Err(refusal.clone()))),
        }
    }
}
