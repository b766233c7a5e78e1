//! The origin of a requested change.

use checkpoint::model::record::ShapeSource;
use reconciler_core::{
    id::{Generation, PlanHash},
    plan::LifecyclePlan,
};
use serde::{Deserialize, Serialize};

/// The user and front end that request a change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Requester {
    /// The front end that the request came through.
    pub face: Frontend,
    /// A user name, or a description of the driver's own reason.
    pub who: String,
    /// The text typed as confirmation: `yes`, or the name that a guardrail requires.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub typed: Option<String>,
}

/// The front end that a change comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Frontend {
    /// The watched config file.
    File,
    /// The console.
    Console,
    /// The command line.
    Cli,
    /// The driver itself, such as when it rolls back a failed update.
    Driver,
}

impl From<Frontend> for ShapeSource {
    fn from(face: Frontend) -> Self {
        match face {
            Frontend::File => Self::File,
            Frontend::Console => Self::Console,
            Frontend::Cli => Self::Cli,
            Frontend::Driver => Self::Driver,
        }
    }
}

/// A confirmation of a plan: either exactly that plan, or any plan for the same edit and
/// generation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Consent {
    /// The hash of the plan that the user saw.
    #[doc(hidden)]
    pub hash: PlanHash,
    /// If set, any plan that starts from this generation is also accepted.
    #[doc(hidden)]
    pub since: Option<Generation>,
}

impl Consent {
    /// Confirms exactly the plan with this hash.
    pub const fn to(hash: PlanHash) -> Self {
        Self { hash, since: None }
    }

    /// Confirms this plan, or a newer plan for the same edit of generation `since`. The desired
    /// state is then the same, and only the state of the nodes may differ.
    pub const fn since(hash: PlanHash, since: Generation) -> Self {
        Self { hash, since: Some(since) }
    }

    /// Returns true if this confirms `plan`.
    #[doc(hidden)]
    pub fn covers(self, plan: &LifecyclePlan) -> bool {
        self.is_to(plan) || self.since == Some(plan.header.base)
    }

    /// Returns true if `plan` is exactly the one that the user saw.
    #[doc(hidden)]
    pub fn is_to(self, plan: &LifecyclePlan) -> bool {
        plan.hash == self.hash
    }
}
