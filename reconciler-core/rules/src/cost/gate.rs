//! Holds back leases that the budget has no room for.

use core::fmt;

use super::{Rate, price};
use crate::{
    desired::{Budget, ClusterShape},
    id::ProviderName,
    money::Money,
    observed::{ClusterState, NodeRecord},
};

/// A wait for the cost budget.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum MoneyWait {
    /// The run has reached `max_total`.
    TotalReached,
    /// This provider states no highest price, so `max_per_hour` cannot be kept.
    NoPrice(ProviderName),
    /// The lease could take the run above `max_per_hour`.
    HourlyLimit {
        /// The hourly price of the other leases.
        taken: Money,
        /// The highest hourly price of this lease.
        price: Money,
        /// The value of `max_per_hour`.
        limit: Money,
    },
}

impl fmt::Display for MoneyWait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TotalReached => {
                f.write_str("`levelhead budget clear`, because max_total was reached")
            }
            Self::NoPrice(provider) => {
                write!(f, "a max_price at provider {provider}, which max_per_hour needs")
            }
            Self::HourlyLimit { taken, price, limit } => write!(
                f,
                "room in the budget: {taken}/h plus up to {price}/h would exceed max_per_hour of {limit}"
            ),
        }
    }
}

/// Admits the leases of one pass.
pub struct Gate<'a> {
    state: &'a ClusterState,
    budget: &'a Budget,
    /// The hourly price with the leases admitted so far. Computed at the first one that has a price.
    taken: Option<Money>,
}

impl<'a> Gate<'a> {
    /// `None` if nothing limits leases. A dry run has no gate, because it measures the need.
    pub fn of(state: &'a ClusterState, shape: &'a ClusterShape) -> Option<Self> {
        let budget = shape.budget();
        let limits = budget.max_per_hour.is_some() || budget.expiry.exhausted_at.is_some();
        (limits && !state.is_dry_run()).then_some(Self { state, budget, taken: None })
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
        let taken = self.taken.get_or_insert_with(|| Rate::committed(self.state));
        if taken.plus(price) > limit {
            return Some(MoneyWait::HourlyLimit { taken: *taken, price, limit });
        }
        *taken = taken.plus(price);
        None
    }
}
