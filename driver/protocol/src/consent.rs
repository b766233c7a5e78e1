//! The confirmation that a front end sends with a change.

use reconciler_core::{
    id::{Generation, PlanHash},
    plan::LifecyclePlan,
};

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
