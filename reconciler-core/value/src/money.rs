//! An amount of money.

use alloc::{
    collections::BTreeMap,
    format,
    string::{String, ToString as _},
};
use core::fmt;

use serde::{Deserialize, Serialize};

const MICROS: u64 = 1_000_000;

/// An amount in millionths of a dollar. A price is the amount for one hour.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct Money(u64);

impl Money {
    /// Nothing.
    pub const ZERO: Self = Self(0);

    /// The entry of a lease's metadata that holds its hourly price.
    #[doc(hidden)]
    pub const PRICE_ENTRY: &str = "price-per-hour";

    /// Stores this amount as the hourly price in the metadata of a new lease.
    pub fn store_as_price(self, facts: &mut BTreeMap<String, String>) {
        facts.insert(Self::PRICE_ENTRY.to_string(), self.micros().to_string());
    }

    /// An amount from millionths of a dollar.
    pub const fn from_micros(micros: u64) -> Self {
        Self(micros)
    }

    /// The amount in millionths of a dollar.
    pub const fn micros(self) -> u64 {
        self.0
    }

    /// What this price per hour adds up to in `time`.
    #[doc(hidden)]
    #[must_use]
    pub fn over(self, time: crate::time::Millis) -> Self {
        let micros = u128::from(self.0).saturating_mul(time.get().into()) / 3_600_000;
        Self(u64::try_from(micros).unwrap_or(u64::MAX))
    }

    /// Reads dollars, such as `2`, `0.35` or `$0.35`. Digits beyond the sixth are dropped.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.trim();
        let text = text.strip_prefix('$').unwrap_or(text);
        let (whole, part) = text.split_once('.').unwrap_or((text, ""));
        let is_digits = whole.bytes().chain(part.bytes()).all(|byte| byte.is_ascii_digit());
        if !is_digits || (whole.is_empty() && part.is_empty()) {
            return None;
        }
        format!("{whole}{part:0<6.6}").parse().ok().map(Self)
    }

    /// The sum of both amounts.
    #[must_use]
    pub const fn plus(self, other: Self) -> Self {
        Self(self.0.saturating_add(other.0))
    }
}

/// Shows dollars with two to four decimals.
impl fmt::Display for Money {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let rounded = self.0.saturating_add(50);
        let part = format!("{:04}", rounded % MICROS / 100);
        f.pad(&format!("${}.{:0<2}", rounded / MICROS, part.trim_end_matches('0')))
    }
}

impl core::iter::Sum for Money {
    fn sum<I: Iterator<Item = Self>>(amounts: I) -> Self {
        amounts.fold(Self::ZERO, Self::plus)
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString;

    use super::*;

    #[test]
    fn amounts_are_read_and_shown_in_dollars() {
        for (text, shown) in [("2", "$2.00"), ("$0.35", "$0.35"), (".12345678", "$0.1235")] {
            assert_eq!(Money::parse(text).unwrap().to_string(), shown);
        }
        for text in ["", ".", "-1", "1e3", "1.2.3", "99999999999999999999"] {
            assert_eq!(Money::parse(text), None, "{text}");
        }
    }
}
