//! Holds back leases that the budget has no room for.

use super::{Rate, price};
use crate::{
    desired::{Budget, ClusterShape},
    money::Money,
    observed::{ClusterState, NodeRecord},
    reconcile::MoneyWait,
};

/// Admits the leases of one pass.
pub(crate) struct Gate<'a> {
    state: &'a ClusterState,
    budget: &'a Budget,
    /// The hourly price with the leases admitted so far. Computed at the first one that has a price.
    taken: Option<Money>,
}

impl<'a> Gate<'a> {
    /// `None` if nothing limits leases. A dry run has no gate, because it measures the need.
    pub(crate) fn of(state: &'a ClusterState, shape: &'a ClusterShape) -> Option<Self> {
        let budget = shape.budget();
        let limits = budget.max_per_hour.is_some() || budget.expiry.exhausted_at.is_some();
        (limits && !state.quiet).then_some(Self { state, budget, taken: None })
    }

    /// Reserves the highest price of the attempt's lease, or says what the attempt waits for.
    pub(crate) fn refusal(&mut self, attempt: &NodeRecord) -> Option<MoneyWait> {
        let price = price::of_attempt(attempt, self.state.prices());
        if price == Some(Money::ZERO) {
            return None;
        }
        if self.budget.expiry.exhausted_at.is_some() {
            return Some(MoneyWait::TotalReached);
        }
        let limit = self.budget.max_per_hour?;
        let Some(price) = price else {
            return Some(MoneyWait::NoPrice(attempt.spec.provider.clone()));
        };
        let taken = self.taken.get_or_insert_with(|| Rate::of(self.state).total());
        if taken.plus(price) > limit {
            return Some(MoneyWait::HourlyLimit { taken: *taken, price, limit });
        }
        *taken = taken.plus(price);
        None
    }
}
