//! Generates random runs on hosts, with marks, prices, limits, supply checks and migrations.

use std::sync::Arc;

use reconciler_core::{
    cost::Money,
    desired::{
        ClusterShape, GroupKind, Location, PlacementRules, Policy, Pool, RestartBudget,
        RunNodeGroupSpec, RunSettings, Site, SiteMark,
    },
    effect::FailureClass,
    hold::{Hold, HoldCode},
    id::{AttemptOrdinal, LogicalNodeId, ProviderName, SessionId},
    observed::{
        Backoff, ClusterState, Endpoint, NodeRecord, NodeStage, Prices, ProviderMetadata, Retry,
        Rollout, StageName, SurgeAttempt,
    },
    ownership::Capacity,
    redact::Redacted,
    time::{Millis, Timestamp},
};

use super::{
    budgets::hourly_price,
    generator::{Generator, NOW},
    group::attempts,
    hosts::ZONE,
};
use crate::{
    cost::{HOUR, budgeted},
    support::builders::{FENCE, at, failure, group, lease, node_spec, provider, stage},
};

/// The time between two passes over a run. The generated limits end at, just before and just after
/// such a pass.
pub(super) const STEP: u64 = 12_500;
/// The hosts of the groups' first provider, with their zones.
const HOSTS: [(&str, &str); 4] = [("a", "east"), ("b", "east"), ("c", "west"), ("d", "west")];
/// The provider that groups overflow to.
const CLOUD: &str = "cloud";
/// The provider that groups migrate to.
const TARGET: &str = "target";

fn name(text: &str) -> ProviderName {
    text.parse().expect("a provider name")
}

/// An hourly price that costs `micros` in each millisecond, so that no spend is rounded.
const fn price(micros: u64) -> Money {
    Money::from_micros(micros * HOUR)
}

/// How far a group is from its desired state. Moves and commits need a group that is close to it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Order {
    Converged,
    /// Its nodes are up to date, and most are ready.
    Current,
    /// Most of its nodes are ready, and some are outdated.
    Updating,
    Random,
}

impl Generator {
    /// A run whose hosts have not reported yet.
    pub(super) fn hosted(&mut self) -> (ClusterState, ClusterShape) {
        let plain = self.shape();
        let mut shape = self.with_hosts(&plain);
        for spec in plain.groups() {
            if self.one_in(4) {
                shape = shape.migrated(&spec.group, &name(TARGET), None);
            }
        }
        let mut state = self.placed_state(&plain, &shape);
        state.set_prices(self.prices(&state, &shape));
        // The first leaves the shortest window of a restart budget just now.
        let restarts = [NOW - 100, NOW, NOW].map(at).into_iter().filter(|_| self.one_in(2));
        state.set_restarts(restarts.collect());
        let shape = self.with_budget(&shape, hourly_price(&state));
        (state, shape)
    }

    /// Reports a new choice of hosts as unreachable.
    pub(super) fn cut_hosts(&mut self, state: &mut ClusterState, now: Timestamp) {
        let cut = HOSTS.into_iter().filter(|_| self.one_in(4));
        let cut = cut.map(|(host, _)| (host.to_owned(), Redacted::new("timed out")));
        state.fold_sites(&provider(), cut.collect(), now);
    }

    fn with_hosts(&mut self, plain: &ClusterShape) -> ClusterShape {
        let (mut settings, mut pool) = (RunSettings::default(), Pool::default());
        let most = self.of(&[2, 4, 8]);
        for (host, zone) in HOSTS {
            let mut site = Site::default();
            site.labels.insert(ZONE.into(), zone.into());
            site.capacity =
                Some(Capacity { nodes: Some(1 + self.below(most)), ..Capacity::default() });
            pool.sites.insert(host.into(), site);
        }
        settings.placement.pools.insert(provider(), pool);
        settings.placement.groups =
            plain.groups().map(|it| (it.group.clone(), self.rules())).collect();
        if self.one_in(2) {
            settings.replace_after.insert(provider(), Millis::new(STEP + self.below(2)));
        }
        if self.one_in(2) {
            let window = Millis::new(self.of(&[100, STEP, STEP + 1]));
            let mut budget = RestartBudget::new(1 + self.small(2), window);
            budget.priorities.insert(group(self.of(&["db", "job", "web"])), self.small(2));
            settings.restart_budget = Some(budget);
        }
        settings.supply.digests_only = self.one_in(3);
        let marks = [SiteMark::Cordoned, SiteMark::Draining, SiteMark::Abandoned];
        HOSTS.iter().fold(plain.clone().with_run_settings(settings), |shape, (host, _)| {
            shape.with_site_mark(&provider(), host, self.one_in(4).then(|| self.of(&marks)))
        })
    }

    fn rules(&mut self) -> PlacementRules {
        let mut rules = PlacementRules::default();
        rules.providers = vec![provider()];
        rules.providers.extend(self.one_in(3).then(|| name(CLOUD)));
        rules.require.extend(self.one_in(5).then(|| (ZONE.into(), vec!["east".into()])));
        rules.spread.extend(self.one_in(3).then(|| ZONE.into()));
        rules.data_on.extend(self.one_in(3).then(provider));
        rules
    }

    fn prices(&mut self, state: &ClusterState, shape: &ClusterShape) -> Prices {
        let recorded = attempts(state).map(|one| one.revision);
        let revisions: Vec<_> = recorded.chain(shape.groups().map(|it| it.revision)).collect();
        let mut prices = Prices::default();
        for renter in [provider(), name(CLOUD), name(TARGET), name("elsewhere")] {
            let highest = match self.below(6) {
                0..3 if renter.as_str() != CLOUD => continue,
                3 => None,
                _ => Some(price(1 + self.below(2))),
            };
            let known = revisions.iter().filter_map(|revision| Some((*revision, highest?)));
            prices.providers.insert(renter, known.collect());
        }
        prices
    }

    fn with_budget(&mut self, shape: &ClusterShape, per_hour: u64) -> ClusterShape {
        budgeted(shape, |budget| {
            let hourly = Money::from_micros(per_hour).plus(price(self.below(3)));
            budget.max_per_hour = self.one_in(2).then_some(hourly);
            if self.one_in(10) {
                budget.expiry.exhausted_at = Some(at(0));
                return;
            }
            let total = per_hour / HOUR * STEP + self.below(2);
            budget.max_total = self.one_in(5).then_some(Money::from_micros(total));
            for spec in shape.groups() {
                if self.one_in(8) {
                    budget.ttl.insert(spec.group.clone(), Millis::new(STEP + self.below(2)));
                }
            }
        })
    }

    /// Records for `shape`, which is `plain` after its migrations have begun.
    fn placed_state(&mut self, plain: &ClusterShape, shape: &ClusterShape) -> ClusterState {
        let (mut records, mut holds, mut rollouts) = (Vec::new(), Vec::new(), Vec::new());
        for (spec, before) in shape.groups().zip(plain.groups()) {
            let order =
                self.of(&[Order::Converged, Order::Current, Order::Updating, Order::Random]);
            let is_random = order == Order::Random;
            let old = node_spec("v0");
            let old =
                RunNodeGroupSpec::new(spec.group.clone(), 0, old, Policy::clone(&before.policy));
            let surplus = u32::from(order != Order::Converged && self.one_in(3));
            for index in 0..spec.count + surplus {
                if order != Order::Converged && self.one_in(10) {
                    continue;
                }
                let is_old = (is_random || order == Order::Updating) && self.one_in(2);
                let of = if is_old { &old } else { spec };
                let mut record = self.placed(shape, of, (index, 3), order);
                if order != Order::Converged && self.one_in(8) {
                    let second = self.placed(shape, spec, (index, 4), Order::Random);
                    record.second = Some(Box::new(SurgeAttempt::new(second)));
                }
                records.push(record);
            }
            holds.extend(self.hold(8).map(|hold| (spec.group.clone(), hold)));
            if self.one_in(2) {
                let paused = self.one_in(6);
                let rollout = Rollout { target: spec.revision, paused, ..self.rollout() };
                rollouts.push((spec.group.clone(), rollout));
            }
        }
        let state = ClusterState::restore(records, holds, at(NOW)).with_rollouts(rollouts, at(NOW));
        if self.one_in(8) { self.with_orphans(state) } else { state }
    }

    fn placed(
        &mut self,
        shape: &ClusterShape,
        spec: &RunNodeGroupSpec,
        (index, nth): (u32, u64),
        order: Order,
    ) -> NodeRecord {
        let (slot, nth) = (LogicalNodeId::new(spec.group.clone(), index), AttemptOrdinal::new(nth));
        let stamped = shape.stamp(&Arc::new(spec.clone()), slot, shape.generation, nth);
        let mut record = NodeRecord::fresh(stamped, Backoff::default(), at(0));
        let location = match record.spec.provider.clone() {
            other if other != provider() => Location::new(other, None),
            _ if self.one_in(10) => Location::new(name(CLOUD), None),
            own => Location::new(own, Some(self.of(&HOSTS).0.into())),
        };
        (record.spec, record.begun) = (Arc::new(record.spec.at(&location)), Some(FENCE));
        match (order, self.below(8)) {
            (Order::Converged, _) | (Order::Current | Order::Updating, 2..) => {
                self.ready(&mut record);
            }
            (_, 0 | 2 | 3) => self.crashed(&mut record),
            (_, 4) => {}
            _ => {
                record.stage = self.stage();
                if self.one_in(2) {
                    self.axes(&mut record);
                }
            }
        }
        record
    }

    fn ready(&mut self, record: &mut NodeRecord) {
        record.stage = stage(StageName::Dormant);
        let NodeStage::Dormant { lease, completed, .. } = &mut record.stage else { return };
        *completed = (record.policy.kind == GroupKind::Job && !self.one_in(4)).then(|| at(0));
        let is_rented = record.spec.provider.as_str() == CLOUD;
        *lease = lease.with_price((is_rented && self.one_in(2)).then_some(price(3)));
        record.round *= self.small(2);
        if self.one_in(30) {
            let (code, text) = (HoldCode::CleanupRefused, Redacted::default());
            record.hold = Some(Box::new(Hold { code, text, since: at(self.below(2)) }));
        }
    }

    /// Makes it a failed attempt that is being cleaned up, is gone, or restarts on its lease.
    fn crashed(&mut self, record: &mut NodeRecord) {
        record.next_session = SessionId::new(self.of(&[1, 2, 2, 2]));
        (record.since, record.backoff.failures) = (at(self.below(3)), 1);
        record.stage = match self.below(4) {
            0 => stage(StageName::Failed),
            1 => {
                let entry = (ProviderMetadata::RESTARTS_IN_PLACE.into(), "3".into());
                let mut lease = lease("l-1");
                lease.handle = ProviderMetadata::new([entry].into());
                let retry = Retry { tries: 1, at: at(NOW), message: Redacted::new("exited") };
                record.retry = Some(Box::new(retry));
                NodeStage::EndpointKnown { lease, endpoint: Endpoint::default() }
            }
            _ => NodeStage::Destroyed { at: at(0), failure: Some(failure(FailureClass::Workload)) },
        };
    }
}
