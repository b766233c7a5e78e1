//! State of releasing a hold: inspect the subject, show the result, and confirm it by hash.

use driver_protocol::{Refusal, ReleaseView};
use reconciler_core::{id::PlanHash, time::Millis};
use tui_kit::style::time::Moment;

use super::confirm::READ_DELAY;
use crate::connection::{Ask, Request};

/// State of the release popup.
#[derive(Clone, Debug)]
pub enum ReleaseStage {
    /// The driver is inspecting the subject.
    Inspecting { id: u64, since: Moment },
    /// The result awaits confirmation.
    Prompt(Box<ReleasePrompt>),
    /// The release was confirmed and sent.
    Waiting { id: u64, since: Moment },
    /// The request was refused or failed.
    Refused(Refusal),
    /// The connection was lost during the request.
    Unknown(String),
}

/// A displayed inspection result that awaits confirmation.
#[derive(Clone, Debug)]
pub struct ReleasePrompt {
    pub view: ReleaseView,
    pub typed: String,
    painted: Option<Millis>,
}

impl ReleasePrompt {
    pub const fn new(view: ReleaseView) -> Self {
        Self { view, typed: String::new(), painted: None }
    }

    /// Records when the prompt was first drawn.
    pub fn painted(&mut self, at: Millis) {
        self.painted.get_or_insert(at);
    }

    /// True if the prompt had been visible long enough to be read at `at`.
    pub fn was_visible(&self, at: Moment) -> bool {
        self.painted.is_some_and(|painted| at.mono >= painted && at.since(painted) >= READ_DELAY)
    }

    /// Confirms the release if the prompt was readable and the subject's name was typed.
    pub fn confirm(&self, id: u64, at: Moment) -> Option<ConfirmedRelease> {
        (self.was_visible(at) && self.typed == self.view.subject).then(|| ConfirmedRelease {
            id,
            subject: self.view.subject.clone(),
            hash: self.view.hash,
        })
    }
}

/// A confirmed release. It can only be made from an inspection that was displayed, and is the
/// console's only means of releasing a hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfirmedRelease {
    id: u64,
    subject: String,
    hash: PlanHash,
}

impl ConfirmedRelease {
    /// The request id.
    pub const fn id(&self) -> u64 {
        self.id
    }

    /// The hash of the displayed inspection.
    pub const fn hash(&self) -> PlanHash {
        self.hash
    }

    /// Converts this into the request for the driver.
    pub fn into_request(self) -> Request {
        Request {
            id: self.id,
            ask: Ask::Release { subject: self.subject, confirm: Some(self.hash) },
        }
    }
}
