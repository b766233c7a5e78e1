//! Invariants of the standing orders on hosts.

use std::collections::BTreeSet;

use reconciler_core::{
    desired::GroupKind,
    standing_order::{Order, SILENCE},
};

use crate::{
    invariants::registry::{CheckResult, Invariant, invariant, unless},
    scenario::event::Event,
    simulation::Simulation,
    world::{config::CRON, resources::Resource, standing_orders::highest_fence},
};

/// The time that a host has to stop a job, in milliseconds. A driver learns of a start with a delay.
const STOP_MS: u64 = 15_000;
/// The time that an unhindered driver has to give an order.
const ORDER_MS: u64 = 12_000;

pub(crate) const INVARIANTS: [Invariant; 4] = [
    invariant(
        "time-limit-ordered",
        "schedules",
        "a driver gives the host of each running job an order with its `time_limit`",
        time_limit_is_ordered,
    ),
    invariant(
        "time-limit-holds",
        "schedules",
        "a job on a host ends at its `time_limit`, also without a driver",
        time_limit_holds,
    ),
    invariant(
        "standing-orders-current",
        "durability",
        "in a settled run, a host has a standing order for each running service, and no other",
        orders_are_current,
    ),
    invariant(
        "host-restarts-folded",
        "durability",
        "in a settled run, the journal has counted each restart that a host made of a live node",
        restarts_are_folded,
    ),
];

/// Checks that each of `orders` is for a service or limits a job, and that the journal has its start.
pub(crate) fn follow_journal(sim: &Simulation, orders: &[Order]) -> CheckResult {
    orders.iter().try_for_each(|order| {
        let slot = &order.request.slot;
        let record = sim.disk.record(slot).and_then(|slot| slot.of_attempt(order.request.attempt));
        let kind = if order.time_limit.is_some() { GroupKind::Job } else { GroupKind::Service };
        let is_started = record.is_some_and(|record| {
            record.policy.kind == kind && record.next_session > order.session
        });
        unless(!is_started, || format!("{slot} has an order, but is no started {kind:?}"))
    })
}

/// Starts from the leases, because an order that was never given is in no list.
fn time_limit_is_ordered(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Stepped { process, .. } = event else { return Ok(()) };
    let has_limit = sim.setup().and_then(|setup| setup.schedule?.time_limit).is_some();
    if !has_limit || sim.history.jumped || process + 1 != sim.processes.len() {
        return Ok(());
    }

    let driver = &sim.processes[*process];
    let able_since = driver.began_at.max(driver.stalled_until).max(sim.truth.hindered_at);
    if sim.now() <= able_since + ORDER_MS {
        return Ok(());
    }

    for (id, lease) in &sim.resources.leases {
        let Some(host) = lease.host().filter(|_| needs_order(sim, lease)) else { continue };
        sim.coverage.count();

        let mut orders = sim.keepers.get(host).into_iter().flat_map(|keeper| &keeper.orders);
        let is_ordered =
            orders.any(|(order, _)| order.lease.id.as_str() == id && order.time_limit.is_some());
        unless(!is_ordered, || format!("{host} has no order to limit {}", lease.slot))?;
    }
    Ok(())
}

/// True for a run of the scheduled job that the journal has known for a while, on a host that answers.
fn needs_order(sim: &Simulation, lease: &Resource) -> bool {
    if lease.slot.group.as_str() != CRON || !lease.runs() || sim.resources.is_down(lease.host()) {
        return false;
    }

    let Some(life) = sim.truth.lives.get(&lease.attempt) else { return false };
    if life.was_troubled || life.was_misreported {
        return false;
    }

    // A held node is left to its operator.
    let Some(record) = sim.disk.record(&lease.slot) else { return false };
    if record.attempt.uuid != lease.attempt || record.hold.is_some() {
        return false;
    }

    record.running_since().is_some_and(|since| sim.wall().since(since).get() > ORDER_MS)
}

fn time_limit_holds(sim: &Simulation, _event: &Event<'_>) -> CheckResult {
    let limit = sim.setup().and_then(|setup| setup.schedule?.time_limit);
    let (Some(limit), false) = (limit, sim.history.jumped) else { return Ok(()) };
    let now = sim.now();
    for keeper in sim.keepers.values().filter(|keeper| keeper.acts(highest_fence(sim), now)) {
        for (order, _) in keeper.orders.iter().filter(|(order, _)| order.time_limit.is_some()) {
            let Some(lease) = sim.resources.leases.get(order.lease.id.as_str()) else { continue };
            let life = sim.truth.lives.get(&lease.attempt);
            let Some(started) = life.and_then(|life| life.started_at) else { continue };
            let due = (started + limit * 1_000).max(keeper.renewed_at + SILENCE.get());
            let is_due = now > due + STOP_MS;
            sim.coverage.count_if(is_due);
            unless(is_due && lease.runs(), || format!("{} runs past its limit", lease.slot))?;
        }
    }
    Ok(())
}

fn is_settled_with_orders(sim: &Simulation, event: &Event<'_>) -> bool {
    matches!(event, Event::Settled { .. }) && sim.setup().is_some_and(|setup| setup.standing_orders)
}

fn orders_are_current(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    if !is_settled_with_orders(sim, event) {
        return Ok(());
    }
    let mut running = BTreeSet::new();
    for (id, lease) in &sim.resources.leases {
        let is_service = sim.disk.record(&lease.slot).is_some_and(|record| {
            record.attempt.uuid == lease.attempt
                && record.policy.kind == GroupKind::Service
                && !record.spec.is_one_off()
        });
        if is_service
            && lease.runs()
            && lease.host().is_some()
            && !sim.resources.is_down(lease.host())
        {
            running.insert(id.as_str());
        }
    }
    let reachable = sim.keepers.iter().filter(|(host, _)| !sim.resources.down.contains(*host));
    let orders = reachable.flat_map(|(_, keeper)| &keeper.orders);
    let orders = orders.filter(|(order, _)| order.time_limit.is_none());
    let ordered: BTreeSet<_> = orders.map(|(order, _)| order.lease.id.as_str()).collect();
    sim.coverage.count_if(!running.is_empty());
    unless(ordered != running, || format!("orders for {ordered:?}, but {running:?} run"))
}

fn restarts_are_folded(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    if !matches!(event, Event::Settled { .. }) {
        return Ok(());
    }
    for lease in sim.resources.leases.values().filter(|one| !sim.resources.is_down(one.host())) {
        let record = sim.disk.record(&lease.slot).filter(|one| one.attempt.uuid == lease.attempt);
        let Some(known) = record.and_then(|record| record.stage.lease()) else { continue };
        let made = sim.truth.host_restarts.get(&lease.attempt).copied().unwrap_or(0);
        let counted = known.handle.host_restarts();
        sim.coverage.count_if(made > 0);
        unless(made != counted, || format!("{} had {made} restarts, not {counted}", lease.slot))?;
    }
    Ok(())
}
