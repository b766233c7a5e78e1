//! Standing orders: a host restarts a crashed service while no driver supervises it.
//!
//! A host does not decide. [`due`] says which started workloads have an order, and [`Streak`] when the
//! host carries it out. A listing reports the restarts, and the fold counts them.

use alloc::{collections::BTreeMap, vec::Vec};

pub use reconciler_model::standing_order::{Order, RENEWAL_PERIOD, SILENCE, Streak};

use crate::{
    desired::{ClusterShape, GroupKind, JoinMode},
    observed::{ClusterState, NodeRecord, gateways::Machine},
    problem::watched_machines,
    util::tree::CollectTree as _,
};

/// The orders of each host. Every declared host has an entry, since it may have a gateway, or orders to
/// withdraw.
pub fn due(observed: &ClusterState, desired: &ClusterShape) -> BTreeMap<Machine, Vec<Order>> {
    let hosts = watched_machines(desired).into_iter().filter(|machine| *machine != Machine::Driver);
    let mut orders: BTreeMap<_, _> = hosts.map(|host| (host, Vec::new())).collect_tree();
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
