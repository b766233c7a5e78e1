//! The spend of a run, the clocks of its `ttl` limits, and the restarts of its restart budget.

use alloc::{collections::BTreeMap, vec::Vec};

use reconciler_value::util::tree::CollectTree as _;
use serde::{Deserialize, Serialize};

use super::Rate;
use crate::{
    desired::ClusterShape,
    id::{GroupId, ProviderName},
    money::Money,
    observed::{ClusterState, GroupState, NodeRecord},
    time::{Millis, Timestamp},
};

const HOUR_MS: u128 = 3_600_000;

/// The spend up to one moment, and the hourly prices since then.
///
/// It is journaled with every commit that changes a price. The spend at any later time follows
/// from it, whether or not a driver ran in between.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Ledger {
    at: Timestamp,
    groups: BTreeMap<GroupId, Meter>,
    orphans: BTreeMap<ProviderName, Meter>,
    unpriced: u32,
    /// Set only on the way to and from a store. The traits of stores are released, so a store of
    /// another program would not keep a row of a new kind.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub run_record: Option<alloc::sync::Arc<crate::run_record::RunRecord>>,
    /// When the `ttl` of each group began.
    started: BTreeMap<GroupId, Timestamp>,
    /// The jobs whose `ttl` waits for their outcome, since they may have succeeded before it ended.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) closing: Vec<GroupId>,
    /// The number of resets that have been carried out.
    resets: u32,
    /// When the spend was last reset.
    #[serde(skip_serializing_if = "Option::is_none")]
    reset_at: Option<Timestamp>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    restarts: Vec<Timestamp>,
}

/// An hourly price and the spend so far.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Meter {
    /// The hourly price.
    pub per_hour: Money,
    /// The spend.
    pub spent: Money,
    /// The remainder of `spent`, so that frequent updates lose nothing to rounding.
    carry: u32,
}

impl Meter {
    fn after(self, time: Millis) -> Self {
        let added = u128::from(self.per_hour.micros()).saturating_mul(time.get().into());
        let added = added.saturating_add(self.carry.into());
        let whole = Money::from_micros(u64::try_from(added / HOUR_MS).unwrap_or(u64::MAX));
        let carry = u32::try_from(added % HOUR_MS).unwrap_or(0);
        Self { spent: self.spent.plus(whole), carry, ..self }
    }

    fn plus(self, other: Self) -> Self {
        let per_hour = self.per_hour.plus(other.per_hour);
        Self { per_hour, spent: self.spent.plus(other.spent), carry: 0 }
    }
}

/// True if no node of a job runs or has failed, and the driver is still bringing its results home.
fn is_closing(group: &GroupState) -> bool {
    let has_ended = |record: &NodeRecord| {
        let stop = record.job().and_then(|job| job.stop).filter(|_| record.stage.has_workload());
        record.is_completed() || stop.is_some_and(|stop| stop.before == record.next_session)
    };
    let goes_on = |record: &NodeRecord| record.lasting_setback().is_none() && record.hold.is_none();
    group.records().all(|it| it.outputs().is_some() && has_ended(it) && goes_on(it))
        && group.records().any(|it| it.has_unfetched_outputs() || it.is_releasing())
}

impl Ledger {
    /// The ledger for the present leases and limits, or `None` if this one still applies.
    pub fn updated(
        &self,
        state: &ClusterState,
        shape: &ClusterShape,
        now: Timestamp,
    ) -> Option<Self> {
        let (rate, budget) = (Rate::of(state), shape.budget());
        let clock = |name: &GroupId| {
            shape.group(name).filter(|group| group.count > 0)?;
            // An expiry would only make such a job run again.
            let is_over = state
                .group(name)
                .is_some_and(|it| !it.is_empty() && it.records().all(|one| one.is_released()));
            if is_over && shape.schedule(name).is_none() {
                return None;
            }
            let first_lease = || state.group(name).filter(|it| it.owning() > 0).map(|_| now);
            let start = self.started.get(name).copied().or_else(first_lease)?;
            Some((name.clone(), start.min(now)))
        };
        let started: BTreeMap<_, _> = budget.ttl.keys().filter_map(clock).collect_tree();
        let is_closing = |name: &&GroupId| state.group(name).is_some_and(|it| is_closing(it));
        let closing: Vec<_> = started.keys().filter(is_closing).cloned().collect();
        // Leases without a price are of interest only next to a price or a limit.
        let is_shown = budget.limits_money() || self.has_prices() || rate.total() > Money::ZERO;
        let (unpriced, resets) = (if is_shown { rate.unpriced } else { 0 }, budget.expiry.resets);
        let is_current = has_prices(&self.groups, &rate.groups)
            && has_prices(&self.orphans, &rate.orphans)
            && (unpriced, resets, &started) == (self.unpriced, self.resets, &self.started)
            && self.closing == closing
            && self.restarts == state.restarts()
            && (now >= self.at || !self.has_prices());
        if is_current {
            return None;
        }
        let elapsed = (resets == self.resets).then(|| now.since(self.at));
        let groups = repriced(&self.groups, elapsed, rate.groups);
        let orphans = repriced(&self.orphans, elapsed, rate.orphans);
        let restarts = state.restarts().to_vec();
        let reset_at = if resets == self.resets { self.reset_at } else { Some(now) };
        Some(Self {
            at: now,
            groups,
            orphans,
            unpriced,
            run_record: None,
            started,
            closing,
            resets,
            reset_at,
            restarts,
        })
    }

    /// Subtracts the spend of machines that turn out to have been off. True if there was any.
    #[doc(hidden)]
    pub fn refund(&mut self, state: &mut ClusterState, now: Timestamp) -> bool {
        let refunds = state.take_refunds();
        if refunds.is_empty() {
            return false;
        }
        let elapsed = now.since(core::mem::replace(&mut self.at, now));
        let meters = self.groups.values_mut().chain(self.orphans.values_mut());
        meters.for_each(|meter| *meter = meter.after(elapsed));
        for (group, per_hour, off) in refunds {
            // A reset has already removed the spend before it.
            let time = off.end.since(off.start.max(self.reset_at.unwrap_or(Timestamp::ZERO)));
            let amount = Meter { per_hour, ..Meter::default() }.after(time).spent.micros();
            if let Some(Meter { spent, .. }) = self.groups.get_mut(&group) {
                *spent = Money::from_micros(spent.micros().saturating_sub(amount));
            }
        }
        true
    }

    /// The times of the latest restarts under a restart budget, oldest first.
    pub fn restarts(&self) -> &[Timestamp] {
        &self.restarts
    }

    /// True if a lease has had a price since the last reset.
    pub fn has_prices(&self) -> bool {
        !self.groups.is_empty() || !self.orphans.is_empty()
    }

    /// The meter of each group that has had a price.
    pub fn groups(&self, now: Timestamp) -> impl Iterator<Item = (&GroupId, Meter)> {
        self.groups.iter().map(move |(name, meter)| (name, meter.after(now.since(self.at))))
    }

    /// The meter of all orphans.
    pub fn orphans(&self, now: Timestamp) -> Meter {
        let all = self.orphans.values().map(|meter| meter.after(now.since(self.at)));
        all.fold(Meter::default(), Meter::plus)
    }

    /// The hourly price of the orphans at each provider where they have one.
    pub fn orphan_prices(&self) -> BTreeMap<ProviderName, Money> {
        running(&self.orphans).map(|(name, price)| (name.clone(), *price)).collect_tree()
    }

    /// The meter of the whole run.
    pub fn total(&self, now: Timestamp) -> Meter {
        self.groups(now).map(|(_, meter)| meter).fold(self.orphans(now), Meter::plus)
    }

    /// The number of rented leases that are not counted, because nothing is known of their price.
    pub const fn unpriced(&self) -> u32 {
        self.unpriced
    }

    /// When the `ttl` of `group` ends, if it is running.
    pub fn ttl_ends(&self, shape: &ClusterShape, group: &GroupId) -> Option<Timestamp> {
        Some(self.started.get(group)?.after(*shape.budget().ttl.get(group)?))
    }

    /// When the spend reaches `max_total` at the present prices. `None` if it never does, or if the
    /// run is already marked as exhausted.
    pub fn total_ends(&self, shape: &ClusterShape) -> Option<Timestamp> {
        let budget = shape.budget();
        let limit = budget.max_total.filter(|_| budget.expiry.exhausted_at.is_none())?;
        let Meter { per_hour, spent, .. } = self.total(self.at);
        let left = u128::from(limit.micros().saturating_sub(spent.micros()));
        if left == 0 {
            return Some(self.at);
        }
        let price = Some(u128::from(per_hour.micros())).filter(|price| *price > 0)?;
        let time = left.saturating_mul(HOUR_MS).div_ceil(price);
        Some(self.at.after(Millis::new(time.try_into().ok()?)))
    }

    /// True if the spend has reached `max_total`.
    pub fn is_spent(&self, shape: &ClusterShape, now: Timestamp) -> bool {
        shape.budget().max_total.is_some_and(|limit| self.total(now).spent >= limit)
    }
}

fn running<K>(meters: &BTreeMap<K, Meter>) -> impl Iterator<Item = (&K, &Money)> {
    let prices = meters.iter().map(|(key, meter)| (key, &meter.per_hour));
    prices.filter(|(_, price)| **price > Money::ZERO)
}

fn has_prices<K: Eq>(meters: &BTreeMap<K, Meter>, prices: &BTreeMap<K, Money>) -> bool {
    running(meters).eq(prices)
}

/// The meters with new prices after `elapsed`. With `None`, they start from zero.
fn repriced<K: Clone + Ord>(
    meters: &BTreeMap<K, Meter>,
    elapsed: Option<Millis>,
    prices: BTreeMap<K, Money>,
) -> BTreeMap<K, Meter> {
    let stopped = |(key, meter): (&K, &Meter)| {
        Some((key.clone(), Meter { per_hour: Money::ZERO, ..meter.after(elapsed?) }))
    };
    let mut meters: BTreeMap<_, _> = meters.iter().filter_map(stopped).collect_tree();
    for (key, price) in prices {
        meters.entry(key).or_default().per_hour = price;
    }
    meters
}
