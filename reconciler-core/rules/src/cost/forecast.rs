//! The hourly price during a plan, and its check against `max_per_hour`.

use super::{Rate, price};
use crate::{
    desired::ClusterShape,
    id::{GroupId, ProviderName},
    money::Money,
    observed::{ClusterState, NodeRecord},
};

/// The hourly price of a run while a plan is carried out. New leases count at their highest price.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Forecast {
    /// The price before the plan.
    pub before: Money,
    /// The price after the plan.
    pub after: Money,
    /// The highest price at a moment when the plan rents a machine, or after the plan.
    pub peak: Money,
    /// The number of rented leases after the plan whose price is not known.
    pub unpriced: u32,
    /// The price after the plan, once the stopped machines run again.
    committed: Money,
    /// The first group that rents at a provider without a highest price.
    unbounded: Option<(GroupId, ProviderName)>,
    /// True if the current round of the dry run rents a machine.
    rents: bool,
}

/// The reason that `max_per_hour` refuses a plan.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum OverBudget {
    /// The run would stay above the limit.
    #[error("the run would cost up to {0}/h, and budget.max_per_hour is {1}")]
    Afterwards(Money, Money),
    /// The run would be above the limit while old and new nodes overlap.
    #[error(
        "the run would cost up to {0}/h while old and new nodes overlap, and budget.max_per_hour is {1}"
    )]
    Meanwhile(Money, Money),
    /// A lease could have any price.
    #[error(
        "group `{0}` rents from provider `{1}`, which has no highest price, so budget.max_per_hour cannot be kept"
    )]
    Unbounded(GroupId, ProviderName),
}

impl Forecast {
    /// Notes that the dry run creates the lease of `attempt`.
    #[doc(hidden)]
    pub fn note_create(&mut self, attempt: &NodeRecord, state: &ClusterState) {
        let price = price::of_attempt(attempt, state.prices());
        self.rents |= price != Some(Money::ZERO);
        if price.is_none() && self.unbounded.is_none() {
            self.unbounded = Some((attempt.slot.group.clone(), attempt.spec.provider.clone()));
        }
    }

    /// Ends a round of the dry run.
    #[doc(hidden)]
    pub fn observe(&mut self, state: &ClusterState) {
        if core::mem::take(&mut self.rents) {
            self.peak = self.peak.max(Rate::committed(state));
        }
    }

    #[doc(hidden)]
    #[must_use]
    pub fn finish(mut self, before: &ClusterState, after: &ClusterState) -> Self {
        if starts_stopped_machine(before, after) {
            self.peak = self.peak.max(Rate::committed(before));
        }
        let rate = Rate::of(after);
        let committed = Rate::committed(after);
        let (before, after) = (Rate::of(before).total(), rate.total());
        Self {
            before,
            after,
            peak: self.peak.max(after),
            unpriced: rate.unpriced,
            committed,
            ..self
        }
    }

    /// Checks the plan that leads from `base` to `target`.
    ///
    /// A run can be over its limit without any change, for example through orphans. A plan that
    /// costs no more than `unchanged`, the forecast for `base` itself, is therefore accepted unless
    /// it lowers the limit. The reconciler still holds back its creates.
    ///
    /// # Errors
    ///
    /// Fails if the plan may exceed `max_per_hour`.
    pub fn check(
        &self,
        (base, target): (&ClusterShape, &ClusterShape),
        unchanged: impl FnOnce() -> Option<Self>,
    ) -> Result<(), OverBudget> {
        let Some(limit) = target.budget().max_per_hour else { return Ok(()) };
        if self.peak.max(self.committed) <= limit && self.unbounded.is_none() {
            return Ok(());
        }
        let is_kept = base.budget().max_per_hour.is_some_and(|before| before <= limit);
        let unchanged = is_kept.then(unchanged).flatten().unwrap_or_default();
        if let Some((group, provider)) = self.unbounded.clone()
            && self.unbounded != unchanged.unbounded
        {
            return Err(OverBudget::Unbounded(group, provider));
        }
        if self.committed > limit.max(unchanged.committed) {
            return Err(OverBudget::Afterwards(self.committed, limit));
        }
        if self.peak > limit.max(unchanged.peak) {
            return Err(OverBudget::Meanwhile(self.peak, limit));
        }
        Ok(())
    }
}

fn starts_stopped_machine(before: &ClusterState, after: &ClusterState) -> bool {
    let mut records = before.groups().flat_map(|(_, group)| group.records());
    !before.prices().providers.is_empty()
        && records.any(|old| {
            old.is_machine_stopped()
                && after.record(&old.slot).is_some_and(|new| new.next_session > old.next_session)
        })
}
