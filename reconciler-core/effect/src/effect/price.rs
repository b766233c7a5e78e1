//! The price in the metadata of a lease.

use super::lease::{LeaseFacts, ProviderMetadata};
use crate::{money::Money, util::tree::CollectTree as _};
use alloc::string::ToString;

impl LeaseFacts {
    /// The hourly price, if the provider reported one.
    pub fn price(&self) -> Option<Money> {
        self.handle.get(Money::PRICE_ENTRY)?.parse().ok().map(Money::from_micros)
    }

    /// The same lease with another price, or with none.
    #[must_use]
    pub fn with_price(&self, price: Option<Money>) -> Self {
        let others = self.handle.iter().filter(|(name, _)| *name != Money::PRICE_ENTRY);
        let mut facts =
            others.map(|(name, fact)| (name.to_string(), fact.to_string())).collect_tree();
        if let Some(price) = price {
            price.store_as_price(&mut facts);
        }
        Self { handle: ProviderMetadata::new(facts), ..self.clone() }
    }
}
