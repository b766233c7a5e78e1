//! Shares the effect permits between providers, so that slow providers cannot take all of them.
//!
//! Each provider has one permit of its own. The rest of `parallelism` is a pool that all providers
//! draw from. With more providers than permits there is no pool, and only a repair may exceed
//! `parallelism`. A provider with a limit of its own does not use the pool.

use std::collections::BTreeMap;

use reconciler_model::{desired::EffectLimits, id::ProviderName, tree::CollectTree as _};

/// A snapshot of the free effect permits.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AvailablePermits {
    /// Free permits under `parallelism`.
    free: usize,
    /// Free permits in the shared pool.
    pool: usize,
    /// Effects in flight at each provider.
    busy: BTreeMap<ProviderName, usize>,
    /// The limit and the effects in flight of each provider that has its own limit.
    own: BTreeMap<ProviderName, (usize, usize)>,
    /// Free permits under the limit on all providers together, if there is one.
    total: Option<usize>,
}

impl AvailablePermits {
    /// The permits that are left while `busy` effects are in flight.
    pub(crate) fn new(parallelism: usize, busy: BTreeMap<ProviderName, usize>) -> Self {
        let pooled: usize = busy.values().map(|count| count.saturating_sub(1)).sum();
        Self {
            free: parallelism.saturating_sub(busy.values().sum()),
            pool: parallelism.saturating_sub(busy.len()).saturating_sub(pooled),
            busy,
            ..Self::default()
        }
    }

    /// Like [`Self::new`], with some providers outside the pool.
    pub(crate) fn with_limits(
        parallelism: usize,
        mut busy: BTreeMap<ProviderName, usize>,
        limits: &EffectLimits,
    ) -> Self {
        let total = limits.total.map(|total| (total as usize).saturating_sub(busy.values().sum()));
        let own = limits.providers.iter();
        let own = own.filter_map(|(name, limit)| {
            Some((name.clone(), (*limit as usize, busy.remove(name)?)))
        });
        Self { own: own.collect_tree(), total, ..Self::new(parallelism, busy) }
    }

    /// How many more effects `provider` may start.
    pub fn left(&self, provider: &ProviderName) -> usize {
        let own = |busy: &usize| self.free.min(self.pool + usize::from(*busy == 0));
        let left = match self.own.get(provider) {
            Some((limit, busy)) => limit.saturating_sub(*busy),
            None => self.busy.get(provider).map_or(self.free, own),
        };
        self.total.map_or(left, |total| total.min(left))
    }

    /// How many more repairs `provider` may start. An idle provider can always start one.
    pub fn left_for_repairs(&self, provider: &ProviderName) -> usize {
        let busy = self.busy.get(provider).or_else(|| Some(&self.own.get(provider)?.1));
        self.left(provider).max(usize::from(busy == Some(&0)))
    }

    /// Takes a permit for `provider`, if one is left. An unknown provider gets one too: its effects
    /// fail at once.
    pub fn take(&mut self, provider: &ProviderName) -> bool {
        self.left(provider) > 0 && self.take_for_repair(provider)
    }

    /// Takes a permit for a repair at `provider`, if one is left.
    pub fn take_for_repair(&mut self, provider: &ProviderName) -> bool {
        if self.left_for_repairs(provider) == 0 {
            return false;
        }
        self.total = self.total.map(|total| total.saturating_sub(1));
        if let Some((_, busy)) = self.own.get_mut(provider) {
            *busy += 1;
            return true;
        }
        self.free = self.free.saturating_sub(1);
        if let Some(busy) = self.busy.get_mut(provider) {
            self.pool -= usize::from(*busy > 0);
            *busy += 1;
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn idle(parallelism: usize, names: &[&str]) -> AvailablePermits {
        AvailablePermits::new(
            parallelism,
            names.iter().map(|name| (name.parse().unwrap(), 0)).collect(),
        )
    }

    fn take_all(permits: &mut AvailablePermits, name: &str) -> usize {
        let name = name.parse().unwrap();
        (0..100).filter(|_| permits.take(&name)).count()
    }

    #[test]
    fn greedy_providers_leave_a_permit_for_each_idle_one() {
        let mut permits = idle(16, &["a", "b", "c", "local"]);
        let taken = ["a", "b", "c", "local", "unknown"].map(|name| take_all(&mut permits, name));
        assert_eq!(taken, [13, 1, 1, 1, 0]);
    }

    #[test]
    fn a_limit_of_its_own_takes_a_provider_out_of_the_pool_but_not_out_of_the_total() {
        for (total, expected) in [(None, [90, 16]), (Some(95), [90, 5]), (Some(4), [4, 0])] {
            let mut limits = EffectLimits::default();
            (limits.providers, limits.total) = ([("cloud".parse().unwrap(), 90)].into(), total);
            let busy = ["cloud", "local"].map(|name| (name.parse().unwrap(), 0)).into();
            let mut permits = AvailablePermits::with_limits(16, busy, &limits);
            assert_eq!(["cloud", "local"].map(|name| take_all(&mut permits, name)), expected);
        }
    }

    #[test]
    fn only_a_repair_at_an_idle_provider_exceeds_the_parallelism() {
        let mut permits = idle(2, &["a", "b", "local"]);
        assert_eq!(["a", "b", "local"].map(|name| take_all(&mut permits, name)), [1, 1, 0]);
        let repairs =
            ["a", "local", "local"].map(|at| permits.take_for_repair(&at.parse().unwrap()));
        assert_eq!(repairs, [false, true, false]);
    }
}
