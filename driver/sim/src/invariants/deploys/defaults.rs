//! Invariants of what a deploy does for a file that sets no key for it.

use reconciler_core::effect::CommandKind;

use crate::{
    invariants::{
        registry::{CheckResult, Invariant, invariant, unless},
        truth::{Life, healthy},
    },
    scenario::event::Event,
    simulation::Simulation,
    world::{gateways::is_exposed, resources::Resource},
};

pub(crate) const INVARIANTS: [Invariant; 4] = [
    invariant(
        "only-web-surges",
        "ownership",
        "without domains, an `http` probe, `max_surge` or a migration, two nodes of one slot never run at once",
        only_web_surges,
    ),
    invariant(
        "secrets-current",
        "releases",
        "once an `up` has settled, no service runs with a secret that was replaced before it",
        secrets_current,
    ),
    invariant(
        "exposed-node-stops",
        "traffic",
        "a new node that other machines reach without the login of its service does not stay",
        exposed_node_stops,
    ),
    invariant(
        "requests-finish",
        "traffic",
        "without `drain`, a healthy node is not stopped during a request of under five minutes",
        requests_finish,
    ),
];

/// The lives of the workloads that run, and that a driver is responsible for.
fn running(sim: &Simulation) -> impl Iterator<Item = (&Resource, &Life)> {
    let leases = sim.resources.leases.values();
    let leases = leases.filter(|lease| lease.runs() && sim.truth.counts(lease));
    leases.filter_map(|lease| Some((lease, sim.truth.lives.get(&lease.attempt)?)))
}

fn only_web_surges(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Applied { call, .. } = event else { return Ok(()) };
    let Some(setup) = sim.setup().filter(|setup| setup.minimal) else { return Ok(()) };
    let group = Some(call.slot.group.as_str());
    if call.kind != CommandKind::StartBootstrap || setup.site.as_deref() == group {
        return Ok(());
    }

    let of_slot = || running(sim).filter(|(lease, _)| lease.slot == call.slot);
    let Some((_, new)) = of_slot().find(|(lease, _)| lease.attempt == call.attempt.uuid) else {
        return Ok(());
    };
    let mut lives = sim.truth.lives.values();
    let is_update = lives.any(|old| old.slot == new.slot && old.revision != new.revision);
    sim.coverage.count_if(is_update && setup.served.as_deref() == group);

    // A migration surges, and the group keeps that until its file changes the revision after the move.
    let is_migrated = |life: &Life| life.spec.provider_generation().is_some();
    let has_twin = of_slot().any(|(lease, other)| {
        lease.attempt != call.attempt.uuid && !is_migrated(other) && !is_migrated(new)
    });
    unless(has_twin, || format!("{} starts beside its old node", call.slot))
}

fn secrets_current(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Settled { .. } = event else { return Ok(()) };
    let deployed = sim.secret.deployed;

    for (_, life) in running(sim).filter(|(_, life)| !life.spec.boot.secret_env.is_empty()) {
        sim.coverage.count_if(deployed > 0);
        unless(life.secret < deployed, || {
            format!("{} has secret {}, but {deployed} was deployed", life.slot, life.secret)
        })?;
    }
    Ok(())
}

fn exposed_node_stops(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    if !matches!(event, Event::Settled { .. } | Event::Waits) {
        return Ok(());
    }

    let mut lives = sim.truth.lives.values();
    sim.coverage.count_if(lives.any(|life| life.has_run && is_exposed(sim, life)));
    let Some((_, life)) = running(sim).find(|(_, life)| is_exposed(sim, life)) else {
        return Ok(());
    };
    Err(format!("{} can still be reached without its login", life.slot))
}

fn requests_finish(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Entered(call) = event else { return Ok(()) };
    let Some(ends_at) = sim.site.slow_requests.get(&call.attempt.uuid) else { return Ok(()) };
    if call.kind != CommandKind::CancelBootstrap || healthy(sim, call.attempt.uuid).is_none() {
        return Ok(());
    }

    sim.coverage.count();
    unless(sim.now() < *ends_at, || {
        format!("{} is stopped during a request that lasts until {ends_at}", call.slot)
    })
}
