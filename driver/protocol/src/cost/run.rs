//! The cost of a run, and the state of its limits.

use reconciler_core::{desired::ExpiredGroup, id::GroupId, time::Timestamp};
use serde::{Deserialize, Serialize};

use super::dollars::{Dollars, limited, uncounted};

/// The hourly price and the spend of a run, with its budget.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CostView {
    /// The time that the spend is computed for.
    pub at: Timestamp,
    /// The hourly price of all leases that are not confirmed gone.
    pub per_hour: Dollars,
    /// The spend since the run began, or since it was last reset.
    pub spent: Dollars,
    /// The part of `per_hour` that is for orphans.
    pub orphans_per_hour: Dollars,
    /// The part of `spent` that is for orphans.
    pub orphans_spent: Dollars,
    /// The number of rented leases that are not counted, because their price is not known.
    pub unpriced: u32,
    /// `budget.max_per_hour`.
    pub max_per_hour: Option<Dollars>,
    /// `budget.max_total`.
    pub max_total: Option<Dollars>,
    /// When the spend reaches `max_total` at the present price.
    pub exhausts_at: Option<Timestamp>,
    /// When a driver found `max_total` reached, unless that was cleared.
    pub exhausted_at: Option<Timestamp>,
    /// True if a driver is running and acts on the limits.
    pub enforced: bool,
    /// The groups that have a price or a `ttl`, or are expired.
    pub groups: Vec<GroupCostView>,
    /// The command that clears the expiry, if there is one.
    pub next: Option<String>,
    #[doc(hidden)]
    #[serde(skip)]
    pub non_exhaustive: (),
}

/// The cost and the lifetime of a group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupCostView {
    /// The group.
    pub group: GroupId,
    /// The hourly price of its leases.
    pub per_hour: Dollars,
    /// Its spend.
    pub spent: Dollars,
    /// Its `ttl` in milliseconds.
    pub ttl_ms: Option<u64>,
    /// When its `ttl` ends. `None` until it has a lease.
    pub expires_at: Option<Timestamp>,
    /// Set while it is expired.
    pub expired: Option<ExpiredGroup>,
    #[doc(hidden)]
    #[serde(skip)]
    pub non_exhaustive: (),
}

impl CostView {
    /// True if the run has a price, a spend or a limit on either, and not just a `ttl`.
    pub fn has_prices(&self) -> bool {
        let is_free = self.per_hour.is_zero() && self.spent.is_zero();
        !is_free || self.max_per_hour.or(self.max_total).is_some()
    }

    /// The price and the spend with their limits, in one line.
    pub fn summary(&self) -> String {
        let price = limited(format!("{}/h", self.per_hour), self.max_per_hour);
        let spent = limited(format!("{} spent", self.spent), self.max_total);
        format!("{price}; {spent}{}", uncounted(self.unpriced))
    }

    /// When the next limit destroys nodes.
    pub fn next_expiry(&self) -> Option<Timestamp> {
        self.groups.iter().filter_map(|group| group.expires_at).chain(self.exhausts_at).min()
    }
}
