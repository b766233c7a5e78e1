//! The entry point of the rules for a whole run.

use alloc::vec::Vec;

use super::{
    Calendar, RunDecision, RunRule, autoscale, expiry, exposure, images, migration, orphans,
    schedule, time_limit,
};
use crate::{
    cost::Ledger,
    desired::ClusterShape,
    id::{Fence, LogicalNodeId},
    observed::ClusterState,
    reconcile::Known,
    time::Timestamp,
};

/// Makes the decisions about a whole run. It only borrows its inputs, so build one for each call.
#[derive(Clone, Copy, Debug)]
pub struct RunReconciler<'a> {
    observed: &'a ClusterState,
    desired: &'a ClusterShape,
    ledger: &'a Ledger,
    fence: Fence,
    calendar: Calendar,
}

impl<'a> RunReconciler<'a> {
    /// `ledger` must be [up to date](Ledger::updated). `fence` is that of the journal: an orphan
    /// with a higher one is never destroyed.
    pub const fn new(
        observed: &'a ClusterState,
        desired: &'a ClusterShape,
        ledger: &'a Ledger,
        fence: Fence,
    ) -> Self {
        Self { observed, desired, ledger, fence, calendar: |_, _| None }
    }

    /// Supplies the times of schedules. Without them, none fires by itself.
    #[must_use]
    pub const fn with_calendar(self, calendar: Calendar) -> Self {
        Self { calendar, ..self }
    }

    /// The decisions of one rule. Carry them out before you ask another rule, because some of them
    /// change the desired state.
    pub fn decide_by(&self, rule: RunRule, now: Timestamp) -> Vec<RunDecision> {
        let Self { observed, desired, ledger, fence, calendar } = *self;
        match rule {
            RunRule::Expiry => expiry::decide(observed, desired, ledger, now),
            RunRule::TimeLimit => time_limit::decide(observed, desired, now),
            RunRule::Exposure => exposure::decide(observed, desired),
            RunRule::Schedule => schedule::decide(observed, desired, calendar, now),
            RunRule::SupplyCheck => images::decide(observed, desired, now),
            RunRule::Migration => migration::decide(observed, desired),
            RunRule::OrphanCleanup => orphans::decide(observed, desired, fence),
            RunRule::Autoscale => autoscale::decide(observed, desired, now),
        }
    }

    /// The next time at which a rule decides something although no input has changed.
    pub fn next_due(&self) -> Option<Timestamp> {
        let expiry = expiry::next_due(self.observed, self.desired, self.ledger);
        let limit = time_limit::next_due(self.observed, self.desired);
        let times = [
            expiry,
            limit,
            schedule::next_due(self.observed, self.desired),
            self.observed.image_checks().next_due(),
        ];
        times.into_iter().flatten().min()
    }

    /// The rules that act on `slot` or its orphans, as facts for its
    /// [`Explanation`](crate::reconcile::Explanation). Each fact has the [name](RunRule::name) of
    /// its rule, and says what the rule does next.
    pub fn explain(&self, slot: &LogicalNodeId) -> Vec<(&'static str, Known)> {
        let Self { observed, desired, fence, .. } = *self;
        let fact = |rule: RunRule| {
            let text = match rule {
                RunRule::Expiry => expiry::explain(desired, slot),
                RunRule::TimeLimit => time_limit::explain(desired, slot),
                // The node's hold has the reason.
                RunRule::Exposure => None,
                RunRule::Schedule => schedule::explain(self.observed, desired, slot),
                RunRule::SupplyCheck => images::explain(observed, desired, slot),
                RunRule::Migration => migration::explain(desired, slot),
                RunRule::OrphanCleanup => orphans::explain(observed, desired, fence, slot),
                RunRule::Autoscale => autoscale::explain(observed, desired, slot),
            };
            Some((rule.name(), Known::Text(text?)))
        };
        RunRule::ALL.iter().copied().filter_map(fact).collect()
    }

    /// The decisions that follow a plan from the observed state to `after`, in which every effect
    /// has succeeded and every image has passed.
    pub(crate) fn predict(&self, after: ClusterState, now: Timestamp) -> Vec<RunDecision> {
        let mut decisions = self.decide_by(RunRule::Expiry, now);
        decisions.extend(migration::predict(after, self.desired));
        decisions.extend(self.decide_by(RunRule::OrphanCleanup, now));
        decisions
    }
}
