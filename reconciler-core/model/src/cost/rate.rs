//! The hourly price of a run.

use alloc::collections::BTreeMap;

use super::price;
use crate::{
    id::{GroupId, ProviderName},
    money::Money,
    observed::ClusterState,
};

/// The hourly price of every lease that is not confirmed gone.
///
/// That includes leases that are being created or destroyed, surge leases, creates of unknown
/// outcome and orphans. A lease without a reported price counts at its highest possible one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Rate {
    /// The price of each group that has one.
    pub groups: BTreeMap<GroupId, Money>,
    /// The price of the orphans at each provider, if they have one.
    pub orphans: BTreeMap<ProviderName, Money>,
    /// The number of rented leases that are not counted, because nothing is known of their price.
    pub unpriced: u32,
}

impl Rate {
    /// Adds up the leases. Takes time proportional to the nodes only if a provider rents machines.
    pub fn of(state: &ClusterState) -> Self {
        let (prices, mut rate) = (state.prices(), Self::default());
        if prices.providers.is_empty() {
            return rate;
        }
        for (name, group) in state.groups() {
            let attempts = group.records().flat_map(|record| record.attempts());
            let owning = attempts.filter(|attempt| attempt.may_own());
            let sum = owning.map(|attempt| rate.known(price::of_attempt(attempt, prices))).sum();
            add(&mut rate.groups, name, sum);
            for (provider, orphan) in group.orphans() {
                let Some(revisions) = prices.providers.get(provider) else { continue };
                let highest = || revisions.values().max().copied();
                let assumed = || if orphan.site.spent { Some(Money::ZERO) } else { highest() };
                let price = rate.known(orphan.lease.price().or_else(assumed));
                add(&mut rate.orphans, provider, price);
            }
        }
        for (provider, last) in &prices.last_orphans {
            let is_listed =
                state.providers().get(provider).is_some_and(|it| it.listed_at.is_some());
            if !is_listed && prices.providers.contains_key(provider) {
                let seen = rate.orphans.entry(provider.clone()).or_default();
                *seen = Money::max(*seen, *last);
            }
        }
        rate
    }

    /// The price of the whole run.
    pub fn total(&self) -> Money {
        self.groups.values().chain(self.orphans.values()).copied().sum()
    }

    /// The price of the whole run once its stopped machines run again. `max_per_hour` applies to
    /// this, since nothing holds back the start of a machine whose outputs must be fetched.
    #[doc(hidden)]
    pub fn committed(state: &ClusterState) -> Money {
        let mut total = Self::of(state).total();
        if state.prices().providers.is_empty() {
            return total;
        }
        let records = state.groups().flat_map(|(_, group)| group.records());
        for record in records.filter(|record| record.is_machine_stopped() && record.may_own()) {
            let prices = record.job().and_then(|job| job.stop).map(|stop| stop.prices);
            if let Some((Some(running), Some(stopped))) = prices {
                total = total
                    .plus(Money::from_micros(running.micros().saturating_sub(stopped.micros())));
            }
        }
        total
    }

    fn known(&mut self, price: Option<Money>) -> Money {
        self.unpriced = self.unpriced.saturating_add(price.is_none().into());
        price.unwrap_or_default()
    }
}

fn add<K: Clone + Ord>(sums: &mut BTreeMap<K, Money>, key: &K, price: Money) {
    if price > Money::ZERO {
        let sum = sums.entry(key.clone()).or_default();
        *sum = sum.plus(price);
    }
}
