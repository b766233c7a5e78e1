//! The prices that are known before a lease exists.

use alloc::{collections::BTreeMap, sync::Arc};

use super::cluster::ClusterState;
use crate::{
    id::{ProviderName, RevisionDigest},
    money::Money,
};

/// The providers that rent machines, and the most that they may charge.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Prices {
    /// For each provider that rents machines, the highest hourly price of each revision that has one.
    pub providers: BTreeMap<ProviderName, BTreeMap<RevisionDigest, Money>>,
    /// The hourly price of each provider's orphans in the journal. It applies until the provider has
    /// been listed.
    pub last_orphans: BTreeMap<ProviderName, Money>,
}

impl Prices {
    /// The highest hourly price of a lease of `revision`, or `None` if there is no known limit.
    #[doc(hidden)]
    pub fn highest(&self, provider: &ProviderName, revision: RevisionDigest) -> Option<Money> {
        self.providers.get(provider).map_or(Some(Money::ZERO), |all| all.get(&revision).copied())
    }
}

impl ClusterState {
    /// The prices that are assumed for leases without a reported one.
    pub fn prices(&self) -> &Prices {
        &self.prices
    }

    /// Replaces the assumed prices.
    pub fn set_prices(&mut self, prices: Prices) {
        self.prices = Arc::new(prices);
    }
}
