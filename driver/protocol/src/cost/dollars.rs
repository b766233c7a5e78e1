//! An amount of money in JSON.

use std::fmt;

use reconciler_core::cost::Money;
use serde::{Deserialize, Serialize};

/// An amount, which JSON has as a number of dollars.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "f64", into = "f64")]
pub struct Dollars(Money);

impl Dollars {
    /// True if the amount is nothing.
    pub fn is_zero(self) -> bool {
        self.0 == Money::ZERO
    }
}

impl From<Money> for Dollars {
    fn from(amount: Money) -> Self {
        Self(amount)
    }
}

impl From<f64> for Dollars {
    fn from(dollars: f64) -> Self {
        Self(Money::parse(&format!("{dollars:.6}")).unwrap_or_default())
    }
}

impl From<Dollars> for f64 {
    #[expect(clippy::cast_precision_loss, reason = "exact up to nine billion dollars")]
    fn from(amount: Dollars) -> Self {
        amount.0.micros() as Self / 1e6
    }
}

/// Shows whole cents from one dollar up.
impl fmt::Display for Dollars {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let micros = self.0.micros();
        let cents = Money::from_micros(micros.saturating_add(5_000) / 10_000 * 10_000);
        if micros < 1_000_000 { self.0 } else { cents }.fmt(f)
    }
}

/// Words an amount with its limit, if it has one.
pub(super) fn limited(text: String, limit: Option<Dollars>) -> String {
    match limit {
        Some(limit) => format!("{text} (limit {limit})"),
        None => text,
    }
}

/// The clause for leases whose price is not known. Empty if there are none.
pub(super) fn uncounted(leases: u32) -> String {
    match leases {
        0 => String::new(),
        1 => "; 1 lease has no known price and is not counted".to_owned(),
        _ => format!("; {leases} leases have no known price and are not counted"),
    }
}
