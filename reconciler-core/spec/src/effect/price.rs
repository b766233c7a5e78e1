//! The price in the metadata of a lease.

use alloc::string::ToString;

use super::lease::{HandleFacts, LeaseFacts, ProviderMetadata};
use crate::{money::Money, util::tree::CollectTree as _};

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
        let mut facts =
            others.map(|(name, fact)| (name.to_string(), fact.to_string())).collect_tree();
        if let Some(price) = price {
            price.store_as_price(&mut facts);
        }
        Self { handle: ProviderMetadata::new(facts), ..self.clone() }
    }
}
