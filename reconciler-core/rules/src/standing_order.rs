//! Standing orders: a host restarts a crashed service, and stops a job at its `time_limit`, while no
//! driver supervises them.
//!
//! A host does not decide. [`due`] says which started workloads have an order, and [`Streak`] when the
//! host carries it out. A listing reports the restarts, and the fold counts them.

use alloc::{collections::BTreeMap, vec::Vec};

pub use reconciler_model::standing_order::{Order, RENEWAL_PERIOD, SILENCE, Streak, TimeLimit};

use crate::{
    desired::{ClusterShape, GroupKind, JoinMode},
    observed::{ClusterState, NodeRecord, gateways::Machine},
    placement::watched_machines,
    time::Timestamp,
    util::tree::CollectTree as _,
};

/// The orders of each host. Every declared host has an entry, since it may have a gateway, or orders to
/// withdraw.
pub fn due(observed: &ClusterState, desired: &ClusterShape) -> BTreeMap<Machine, Vec<Order>> {
    let hosts = watched_machines(desired).into_iter().filter(|machine| *machine != Machine::Driver);
    let mut orders: BTreeMap<_, _> = hosts.map(|host| (host, Vec::new())).collect_tree();
    orders.append(&mut due_for_jobs(observed, desired));
    let records = observed.groups().flat_map(|(_, group)| group.records());
    for record in records.flat_map(|record| record.attempts()) {
        if let Some(site) = record.spec.site()
            && let Some(order) = order_of_service(record, desired)
        {
            let host = Machine::Host(record.spec.provider.clone(), site.into());
            orders.entry(host).or_default().push(order);
        }
    }
    orders
}

/// The orders of a run without `[driver] host`. Every host that runs a job has an entry, since the job
/// may have had a limit before.
pub fn due_for_jobs(
    observed: &ClusterState,
    desired: &ClusterShape,
) -> BTreeMap<Machine, Vec<Order>> {
    let mut orders: BTreeMap<Machine, Vec<Order>> = BTreeMap::new();
    let groups = desired.groups().filter(|group| group.policy.kind == GroupKind::Job);
    for group in groups.filter_map(|group| observed.group(&group.group)) {
        for record in group.records().flat_map(|record| record.attempts()) {
            if let Some(site) = record.spec.site()
                && record.running_since().is_some()
            {
                let host = Machine::Host(record.spec.provider.clone(), site.into());
                orders.entry(host).or_default().extend(order_of_job(record, desired));
            }
        }
    }
    orders
}

fn order_of_job(record: &NodeRecord, desired: &ClusterShape) -> Option<Order> {
    if record.policy.kind != GroupKind::Job || record.blocking_hold().is_some() {
        return None;
    }
    let limit = desired.settings(&record.slot.group)?.time_limit?;
    let ends_at = record.running_since()?.after(limit);
    let time_limit = Some(TimeLimit { ends_at, sent_at: Timestamp::ZERO });
    Some(Order { time_limit, ..order(record, desired)? })
}

fn order_of_service(record: &NodeRecord, desired: &ClusterShape) -> Option<Order> {
    let group = desired.group(&record.slot.group)?;
    let should_run = record.slot.index < group.count && !group.power.is_off(record.slot.index);
    let is_service = record.policy.kind == GroupKind::Service && !record.spec.is_one_off();
    // An agent starts its workload only once a driver admits it, and `together` needs all hosts.
    let needs_driver = record.spec.join == JoinMode::Agent || record.spec.is_together();
    let is_left_alone = record.blocking_hold().is_some() || !record.ends_by_itself();
    if !should_run || !is_service || needs_driver || is_left_alone {
        return None;
    }
    order(record, desired)
}

fn order(record: &NodeRecord, desired: &ClusterShape) -> Option<Order> {
    Some(Order {
        session: record.stage.session()?,
        lease: record.stage.lease()?.clone(),
        request: record.request(desired.uuid),
        restart: record.policy.restart.clone(),
        may_complete: record.may_complete(),
        time_limit: None,
    })
}
