//! The model's account of the spend and of each `ttl`, and the groups that expire by them.

use std::collections::BTreeMap;

use reconciler_core::{
    desired::{ClusterShape, ExpiryCause, RunNodeGroupSpec},
    hold::HoldCode,
    id::{GroupId, LogicalNodeId},
    observed::{ClusterState, NodeRecord},
    time::{Millis, Timestamp},
};

use super::{
    budgets::{hourly_price, price},
    group::{attempts, records},
    hosts::Hosts,
    node::{is_open, may_own},
};
use crate::cost::HOUR;

/// The spend so far, and the start of each `ttl`.
#[derive(Default)]
pub(super) struct Account {
    at: Timestamp,
    per_hour: u64,
    /// In millionths of a dollar, times the milliseconds of an hour.
    spent: u64,
    first_lease: BTreeMap<GroupId, Timestamp>,
}

/// The limits that are newly reached.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Reached {
    pub(super) groups: BTreeMap<GroupId, ExpiryCause>,
    pub(super) total: bool,
}

impl Account {
    /// Charges the time since the last call, and notes the present leases.
    pub(super) fn update(&mut self, state: &ClusterState, shape: &ClusterShape, now: Timestamp) {
        self.spent += self.per_hour * now.since(self.at).get();
        (self.at, self.per_hour) = (now, hourly_price(state));
        for one in attempts(state).filter(|one| may_own(one)) {
            self.first_lease.entry(one.slot.group.clone()).or_insert(now);
        }
        self.first_lease.retain(|name, _| shape.group(name).is_some_and(|spec| spec.count > 0));
    }

    pub(super) fn reached(&self, state: &ClusterState, shape: &ClusterShape) -> Reached {
        let budget = shape.budget();
        let is_spent = budget.max_total.is_some_and(|most| self.spent >= most.micros() * HOUR);
        let total = is_spent && budget.expiry.exhausted_at.is_none();
        let cause = |spec: &RunNodeGroupSpec| {
            let clock = self.first_lease.get(&spec.group).zip(budget.ttl.get(&spec.group));
            if clock.is_some_and(|(first, ttl)| self.at.since(*first) >= *ttl) {
                return Some(ExpiryCause::Ttl);
            }
            (total && rents(state, shape, spec)).then_some(ExpiryCause::MaxTotal)
        };
        let running = shape.groups().filter(|spec| !budget.expiry.groups.contains_key(&spec.group));
        let groups = running.filter_map(|spec| Some((spec.group.clone(), cause(spec)?))).collect();
        Reached { groups, total }
    }
}

/// Whether the group has a lease that may cost money, or may get one.
fn rents(state: &ClusterState, shape: &ClusterShape, spec: &RunNodeGroupSpec) -> bool {
    let listed = Hosts::new(state, shape).listed(&spec.group, &spec.spec.provider);
    let mut own = records(state, &spec.group).flat_map(NodeRecord::attempts);
    listed.iter().any(|(_, at)| state.prices().providers.contains_key(&at.provider))
        || own.any(|one| may_own(one) && price(state, one) != Some(0))
}

/// The rented or expired slots whose destroy was refused at least 30 seconds ago.
pub(super) fn cleanups(
    state: &ClusterState,
    shape: &ClusterShape,
    now: Timestamp,
) -> Vec<LogicalNodeId> {
    let is_due = |one: &NodeRecord| {
        let hold = one.hold.as_ref().filter(|hold| hold.code == HoldCode::CleanupRefused);
        let is_idle = one.retry.is_none() && !is_open(one);
        let is_urgent = shape.budget().expiry.groups.contains_key(&one.slot.group)
            || state.prices().providers.contains_key(&one.spec.provider);
        is_idle
            && is_urgent
            && hold.is_some_and(|hold| now.since(hold.since) >= Millis::from_secs(30))
    };
    let slots = state.groups().flat_map(|(name, _)| records(state, name));
    slots.filter(|it| it.attempts().any(is_due)).map(|it| it.slot.clone()).collect()
}
