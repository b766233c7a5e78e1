//! Everything that can wake the driver, as one closed list.

use executor::{dispatch::Report, plugin::Warning};
use reconciler_core::id::{LogicalNodeId, PlanHash, ProviderName};
use tokio::sync::oneshot;

use super::agent::AgentEvent;
use crate::{
    controller::plan::prerequisites::Checks,
    view::{
        AcceptedView, Edit, OutputView, PlanView, Refusal, ReleaseView, consent::Consent,
        requester::Requester,
    },
};

/// Why a driver is asked to stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StopReason {
    /// An interrupt from a terminal (exit code 130).
    Interrupted,
    /// A termination request (exit code 143).
    Terminated,
    /// Its work is done.
    Done,
}

/// Something that wakes the driver.
#[derive(Debug)]
pub(crate) enum Message {
    /// The dispatcher observed something.
    Report(Report),
    /// Something was heard of an agent.
    Agent(AgentEvent),
    /// The journal has answered a commit.
    Committed,
    /// The desired-state file may have changed.
    FileChanged,
    /// A face asks for something.
    Request(Request),
    /// The backends were identified for this ask.
    Refreshed(Request),
    /// Images or secrets of what is to be confirmed were asked for.
    Checked(Box<Checked>),
    /// The warnings of a provider changed.
    Warnings(ProviderName, Vec<Warning>),
    /// The driver is to stop.
    Stop(StopReason),
}

/// What waited for its images or secrets, and whether they are at hand.
#[derive(Debug)]
pub(crate) struct Checked {
    /// What is to be confirmed.
    pub(crate) then: DeferredApply,
    /// What lacks, if something does.
    pub(crate) result: Result<Checks, Refusal>,
}

/// What is confirmed once its images and secrets are at hand.
#[derive(Debug)]
pub(crate) enum DeferredApply {
    /// What a face asked for.
    Apply {
        /// The edit.
        edit: Edit,
        /// What was consented to.
        consent: Consent,
        /// Who asks.
        source: Requester,
        /// What it leads to.
        answer: Responder<AcceptedView>,
    },
    /// The content of the followed file.
    File(Edit),
}

/// Where an answer goes.
pub(crate) type Responder<T> = oneshot::Sender<Result<T, Refusal>>;

/// What a face can ask for.
#[derive(Debug)]
pub(crate) enum Request {
    /// What an edit would do.
    Plan(Edit, Responder<PlanView>),
    /// Do what was shown.
    Apply {
        /// The edit.
        edit: Edit,
        /// What was consented to.
        consent: Consent,
        /// Who asks.
        source: Requester,
        /// What it leads to.
        answer: Responder<AcceptedView>,
    },
    /// What the agent of a slot told last of what its workload wrote.
    Output(LogicalNodeId, Responder<OutputView>),
    /// Whether the loop turns; answered once nothing waits for the journal.
    Ping(Responder<()>),
    /// End the holds of a slot or group, after a fresh look.
    Release {
        /// The slot or group.
        subject: String,
        /// The hash that the hold printed; nothing happens without it.
        confirm: Option<PlanHash>,
        /// What was found, and whether it was done.
        answer: Responder<ReleaseView>,
    },
}

impl Request {
    /// The edit, if this is a request to plan or apply.
    pub(crate) const fn edit(&self) -> Option<&Edit> {
        match self {
            Self::Plan(edit, _) | Self::Apply { edit, .. } => Some(edit),
            Self::Output(..) | Self::Ping(_) | Self::Release { .. } => None,
        }
    }

    /// Answers whoever asked with `refusal`.
    pub(crate) fn refuse(self, refusal: &Refusal) {
        // A face that went away does not want its answer any more.
        match self {
            Self::Plan(_, answer) => drop(answer.send(Err(refusal.clone()))),
            Self::Output(_, answer) => drop(answer.send(Err(refusal.clone()))),
            Self::Ping(answer) => drop(answer.send(Err(refusal.clone()))),
            Self::Apply { answer, .. } => drop(answer.send(Err(refusal.clone()))),
            Self::Release { answer, .. } => drop(answer.send(Err(refusal.clone()))),
        }
    }
}
