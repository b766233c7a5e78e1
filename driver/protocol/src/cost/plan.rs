//! The cost of a plan.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::dollars::{Dollars, limited, uncounted};

/// The hourly price before, during and after a plan. New leases count at their highest price.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlanCostView {
    /// The hourly price now.
    pub per_hour: Dollars,
    /// The hourly price once the plan is done.
    pub per_hour_after: Dollars,
    /// The highest hourly price at which the plan rents a machine. At least `per_hour_after`.
    pub per_hour_peak: Dollars,
    /// The spend so far.
    pub spent: Dollars,
    /// The plan's `budget.max_per_hour`.
    pub max_per_hour: Option<Dollars>,
    /// The plan's `budget.max_total`.
    pub max_total: Option<Dollars>,
    /// The number of rented leases after the plan whose price is not known.
    pub unpriced: u32,
    #[doc(hidden)]
    #[serde(skip)]
    pub non_exhaustive: (),
}

/// One line, which starts with `Cost:`.
impl fmt::Display for PlanCostView {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { per_hour: now, per_hour_after: after, per_hour_peak: peak, .. } = self;
        let bound = if after.is_zero() || self.unpriced > 0 { "" } else { "up to " };
        let change = if after == now { String::new() } else { format!(" -> {bound}{after}/h") };
        let overlap = if peak > after { format!(", peak {peak}/h") } else { String::new() };
        let price = limited(format!("{now}/h{change}{overlap}"), self.max_per_hour);
        let spent = limited(format!("{} spent", self.spent), self.max_total);
        write!(f, "Cost: {price}; {spent}{}.", uncounted(self.unpriced))
    }
}
