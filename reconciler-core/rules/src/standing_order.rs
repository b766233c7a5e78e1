//! Standing orders: a host restarts a crashed service while no driver supervises it.
//!
//! A host does not decide. [`due`] says which started workloads have an order, and [`Streak`] when the
//! host carries it out. A listing reports the restarts, and the fold counts them.
#![allow(missing_docs, reason = "internal")]

use alloc::{collections::BTreeMap, vec::Vec};

use serde::{Deserialize, Serialize};

use crate::{
    desired::{ClusterShape, GroupKind, JoinMode, RestartPolicy},
    effect::{ExitStatus, NodeRequest},
    id::SessionId,
    observed::{ClusterState, LeaseFacts, NodeRecord, delay, gateways::Machine},
    problem::watched_machines,
    time::{Millis, Timestamp},
};

/// How often a driver renews its orders, which tells a host that it supervises the run.
pub const RENEWAL_PERIOD: Millis = Millis::from_secs(3);
/// A host carries out its orders once they have not been renewed for this long.
pub const SILENCE: Millis = Millis::from_secs(10);
/// The backoff begins again after a workload has run for this long.
const STABLE_AFTER: Millis = Millis::from_secs(10);

/// The order to start one workload again on its lease.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Order {
    pub request: NodeRequest,
    pub lease: LeaseFacts,
    /// The session that the driver started.
    pub session: SessionId,
    restart: RestartPolicy,
    /// True for a service that is restarted only after a failure.
    may_complete: bool,
}

/// The orders of each host. Every declared host has an entry, since it may have a gateway, or orders to
/// withdraw.
pub fn due(observed: &ClusterState, desired: &ClusterShape) -> BTreeMap<Machine, Vec<Order>> {
    let hosts = watched_machines(desired).into_iter().filter(|machine| *machine != Machine::Driver);
    let mut orders: BTreeMap<_, _> = hosts.map(|host| (host, Vec::new())).collect();
    let records = observed.groups().flat_map(|(_, group)| group.records());
    for record in records.flat_map(|record| record.attempts()) {
        if let Some(site) = record.spec.site()
            && let Some(order) = order_of(record, desired)
        {
            let host = Machine::Host(record.spec.provider.clone(), site.into());
            orders.entry(host).or_default().push(order);
        }
    }
    orders
}

fn order_of(record: &NodeRecord, desired: &ClusterShape) -> Option<Order> {
    let group = desired.group(&record.slot.group)?;
    let should_run = record.slot.index < group.count && !group.power.is_off(record.slot.index);
    let is_service = record.policy.kind == GroupKind::Service && !record.spec.is_one_off();
    // An agent starts its workload only once a driver admits it, and `together` needs all hosts.
    let needs_driver = record.spec.join == JoinMode::Agent || record.spec.is_together();
    let is_left_alone = record.blocking_hold().is_some() || !record.ends_by_itself();
    if !should_run || !is_service || needs_driver || is_left_alone {
        return None;
    }
    Some(Order {
        session: record.stage.session()?,
        lease: record.stage.lease()?.clone(),
        request: record.request(desired.uuid),
        restart: record.policy.restart.clone(),
        may_complete: record.may_complete(),
    })
}

/// A host's recent restarts of one workload, from which the backoff follows.
#[derive(Clone, Copy, Debug, Default)]
pub struct Streak {
    restarts: u32,
    started_at: Timestamp,
    /// Set from the first sight of an exit until the restart.
    due_at: Option<Timestamp>,
}

impl Streak {
    /// Notes that the workload of `order` has exited, and returns true once it is to be started.
    pub fn is_due(&mut self, order: &Order, status: &ExitStatus, now: Timestamp) -> bool {
        if order.may_complete && *status == ExitStatus::Code(0) {
            return false;
        }
        if self.due_at.is_none() && now.since(self.started_at) >= STABLE_AFTER {
            self.restarts = 0;
        }
        let backoff = delay(&order.restart, self.restarts, order.request.attempt);
        now >= *self.due_at.get_or_insert(now.after(backoff))
    }

    /// Notes the end of a start, whether or not it has succeeded.
    pub const fn note_start(&mut self, now: Timestamp) {
        *self = Self { restarts: self.restarts.saturating_add(1), started_at: now, due_at: None };
    }
}
