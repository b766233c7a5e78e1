//! The price of one lease.

use crate::{
    effect::lease::LeaseFacts,
    money::Money,
    observed::{NodeRecord, Prices},
};

/// The hourly price of an attempt's lease: the reported one, or else the highest that it can have.
/// `None` if neither is known.
pub fn of_attempt(record: &NodeRecord, prices: &Prices) -> Option<Money> {
    let reported = record.stage.lease().and_then(LeaseFacts::price);
    reported.or_else(|| prices.highest(&record.spec.provider, record.revision))
}
