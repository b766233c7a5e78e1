//! The price of one lease.

use alloc::string::ToString;

use crate::{
    effect::lease::{HandleFacts, LeaseFacts, ProviderMetadata},
    money::Money,
    observed::{NodeRecord, Prices},
};

/// The entry of a lease's metadata that holds its hourly price.
const PRICE: &str = "price-per-hour";

impl Money {
    /// Stores this amount as the hourly price in the metadata of a new lease.
    pub fn store_as_price(self, facts: &mut HandleFacts) {
        facts.insert(PRICE.to_string(), self.micros().to_string());
    }
}

impl LeaseFacts {
    /// The hourly price, if the provider reported one.
    pub fn price(&self) -> Option<Money> {
        self.handle.get(PRICE)?.parse().ok().map(Money::from_micros)
    }

    /// The same lease with another price, or with none.
    #[must_use]
    pub fn with_price(&self, price: Option<Money>) -> Self {
        let others = self.handle.iter().filter(|(name, _)| *name != PRICE);
        let mut facts = others.map(|(name, fact)| (name.to_string(), fact.to_string())).collect();
        if let Some(price) = price {
            price.store_as_price(&mut facts);
        }
        Self { handle: ProviderMetadata::new(facts), ..self.clone() }
    }
}

/// The hourly price of an attempt's lease: the reported one, or else the highest that it can have.
/// `None` if neither is known.
pub(super) fn of_attempt(record: &NodeRecord, prices: &Prices) -> Option<Money> {
    let reported = record.stage.lease().and_then(LeaseFacts::price);
    reported.or_else(|| prices.highest(&record.spec.provider, record.revision))
}
