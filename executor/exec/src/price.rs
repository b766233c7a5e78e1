//! Prices in the options and the responses of an `exec` provider.

use reconciler_core::{cost::Money, observed::LeaseFacts};
use serde::{Serialize as _, Serializer};
use serde_json::Value;

/// Describes a valid amount, for error messages.
pub(super) const AMOUNT: &str = "an amount in dollars, such as 0.35";

/// Reads dollars from a number or a string.
pub(super) fn amount(value: &Value) -> Option<Money> {
    let number = || Money::parse(&format!("{:.6}", value.as_f64()?));
    value.as_str().map_or_else(number, Money::parse)
}

/// Writes a lease with its handle as the program gave it.
#[expect(clippy::ref_option_ref, clippy::trivially_copy_pass_by_ref, reason = "serde's signature")]
pub(super) fn without_price<S: Serializer>(
    lease: &Option<&LeaseFacts>,
    out: S,
) -> Result<S::Ok, S::Error> {
    lease.map(|lease| lease.with_price(None)).serialize(out)
}
