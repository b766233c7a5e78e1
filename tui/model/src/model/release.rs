//! State of releasing a hold: inspect the subject, show the result, and confirm it by hash.

use driver_protocol::{Refusal, ReleaseView};
use reconciler_core::id::PlanHash;
use tui_kit::style::time::Moment;

use crate::connection::{Ask, Request};

/// State of the release popup.
#[derive(Clone, Debug)]
pub enum ReleaseStage {
    /// The driver is inspecting the subject.
    Inspecting { id: u64, since: Moment },
    /// The result awaits confirmation.
    Prompt(Box<ReleaseView>),
    /// The release was confirmed and sent.
    Waiting { id: u64, since: Moment },
    /// The request was refused or failed.
    Refused(Refusal),
    /// The connection was lost during the request.
    Unknown(String),
}

impl ReleaseStage {
    /// Confirms the release, if its inspection is displayed.
    pub fn confirm(&self, id: u64) -> Option<ConfirmedRelease> {
        let Self::Prompt(view) = self else { return None };
        Some(ConfirmedRelease { id, subject: view.subject.clone(), hash: view.hash })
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
