//! What a face confirms: a plan by its hash, and with it, if it says so, what that plan became since it was shown.

use reconciler_core::{
    id::{Generation, PlanHash},
    plan::LifecyclePlan,
};

/// The plan that was shown, and how much is consented to beside it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Consent {
    /// The hash of the plan that was shown.
    pub(crate) hash: PlanHash,
    /// The generation that it started from, where it is confirmed also as another plan from there.
    pub(crate) since: Option<Generation>,
}

impl Consent {
    /// To this very plan: what a person read.
    pub const fn to(hash: PlanHash) -> Self {
        Self { hash, since: None }
    }

    /// To what the same edit of generation `since` takes by now: what is wanted is as it was shown, and only how the
    /// nodes stand may have moved.
    pub const fn since(hash: PlanHash, since: Generation) -> Self {
        Self { hash, since: Some(since) }
    }

    /// True if `plan` is consented to.
    pub(crate) fn covers(self, plan: &LifecyclePlan) -> bool {
        self.is_to(plan) || self.since == Some(plan.header.base)
    }

    /// True if `plan` is the one that was shown.
    pub(crate) fn is_to(self, plan: &LifecyclePlan) -> bool {
        plan.hash == self.hash
    }
}
