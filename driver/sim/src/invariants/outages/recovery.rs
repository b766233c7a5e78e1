//! Invariants of a driver that has an old copy of the journal, or lacks code.

use reconciler_core::effect::CommandKind;

use crate::invariants::registry::{CheckResult, Invariant, invariant, unless};
use crate::world::data_tasks::stored_record;
use crate::{
    scenario::event::Event,
    simulation::Simulation,
    world::{recovery::is_declared, resources::lease_id},
};

pub(crate) const INVARIANTS: [Invariant; 3] = [
    invariant(
        "returned-host-is-harmless",
        "durability",
        "a forgotten host that returns runs no node that was given up, and no wanted node is expelled",
        returned_host_is_harmless,
    ),
    invariant(
        "recovery-keeps-nodes",
        "durability",
        "after the loss of the journal, the nodes that run as declared are adopted, and none is stopped",
        recovery_keeps_nodes,
    ),
    invariant(
        "stop-needs-code",
        "availability",
        "no node is stopped for a successor whose code is missing",
        stop_needs_code,
    ),
];

fn recovery_keeps_nodes(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    if sim.recovery.file_at_loss != Some(sim.file.0) {
        return Ok(());
    }
    let mut survivors = sim.recovery.survivors.iter();
    if let Event::Entered(call) = event {
        let may_restart = sim.recovery.restarting.contains(&call.attempt.uuid);
        let is_ended = call.kind == CommandKind::DestroyLease
            || (call.kind == CommandKind::CancelBootstrap && !may_restart);
        let is_hit = is_ended && survivors.any(|attempt| *attempt == call.attempt.uuid);
        return unless(is_hit, || format!("{} has survived, and is stopped", call.slot));
    }
    if !matches!(event, Event::Waits | Event::Settled { .. }) {
        return Ok(());
    }
    sim.coverage.count_if(!sim.recovery.survivors.is_empty());
    let unknown = survivors.find(|id| sim.disk.records().all(|node| node.attempt.uuid != **id));
    unknown.map_or(Ok(()), |attempt| Err(format!("{} is not adopted", lease_id(*attempt))))
}

fn stop_needs_code(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    sim.coverage.count_if(sim.recovery.lacks_code && has_node_to_replace(sim));
    let Event::Entered(call) = event else { return Ok(()) };
    if !sim.recovery.lacks_code || call.kind != CommandKind::CancelBootstrap {
        return Ok(());
    }
    let is_wanted = sim.disk.shape().is_some_and(|row| row.shape.wanted(&call.slot).is_some());
    let record = sim.disk.record(&call.slot);
    let has_timed_out = record
        .is_some_and(|record| crate::invariants::schedules::is_over_its_time_limit(sim, record));
    let has_cause = has_timed_out || sim.history.causes.contains(&call.attempt.uuid);
    unless(is_wanted && !has_cause, || {
        format!("{} is stopped, although no successor can start", call.slot)
    })
}

/// True if a node runs on a drained host, or with another revision than the declared one.
fn has_node_to_replace(sim: &Simulation) -> bool {
    let Some(row) = sim.disk.shape() else { return false };
    sim.resources.leases.values().filter(|lease| lease.runs()).any(|lease| {
        let is_drained = lease.host().is_some_and(|host| sim.truth.closed.get(host) == Some(&true));
        is_drained || !is_declared(lease, &row.shape)
    })
}

fn returned_host_is_harmless(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    if !matches!(event, Event::Written(_)) || sim.truth.outages.is_empty() {
        return Ok(());
    }
    let record = stored_record(sim);
    for lease in sim.resources.leases.values() {
        let Some(host) = lease.host().filter(|host| !sim.resources.down.contains(*host)) else {
            continue;
        };
        let Some(expulsion) = record.expelled.of(host) else { continue };
        sim.coverage.count();
        let mut attempts = sim.disk.records().flat_map(|record| record.attempts());
        let known =
            attempts.find(|node| node.attempt.uuid == lease.attempt && !node.is_destroyed());
        unless(expulsion.is_forgotten && lease.runs() && known.is_none(), || {
            format!("{} still runs on {host}", lease.slot)
        })?;
        let is_wanted = known.is_some_and(|node| node.deletion.is_none());
        unless(is_wanted && expulsion.covers(lease.attempt, lease.fence), || {
            format!("{} is wanted, and expelled", lease.slot)
        })?;
    }
    Ok(())
}
