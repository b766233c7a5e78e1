//! Invariants of workloads that their cluster restarts and probes.

use crate::{
    invariants::registry::{CheckResult, Invariant, invariant, unless},
    scenario::event::Event,
    simulation::Simulation,
    world::{config::has_wrong_probe, resources::Origin},
};

pub(crate) const INVARIANTS: [Invariant; 2] = [
    invariant(
        "cluster-follows-the-run",
        "convergence",
        "at rest, a cluster would restart no stopped node, and runs the probes of the journal",
        cluster_follows_the_run,
    ),
    invariant(
        "unready-is-noticed",
        "convergence",
        "a workload that its cluster lists as unready does not count as ready, whatever its probes say",
        unready_is_noticed,
    ),
];

/// Leaves time for two listings, in milliseconds.
const NOTICED_WITHIN: u64 = 65_000;

fn unready_is_noticed(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    if !matches!(event, Event::Stepped { .. }) {
        return Ok(());
    }

    for lease in sim.resources.leases.values() {
        if lease.unready_for(sim.now()).is_none_or(|age| age < NOTICED_WITHIN) {
            continue;
        }
        sim.coverage.count();

        let slot = &lease.slot;
        let record = sim.disk.record(slot).filter(|record| record.attempt.uuid == lease.attempt);
        let Some(record) = record else { continue };
        unless(record.is_ready(), || format!("{slot} counts as ready, but gets no traffic"))?;
    }
    Ok(())
}

fn cluster_follows_the_run(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    if !matches!(event, Event::Settled { .. } | Event::Waits) {
        return Ok(());
    }

    for lease in sim.resources.leases.values() {
        let Some(healing) = lease.healing else { continue };
        if lease.session.is_none() || lease.origin != Origin::Ours {
            continue;
        }
        sim.coverage.count();

        let slot = &lease.slot;
        let mut attempts = sim.disk.record(slot).into_iter().flat_map(|record| record.attempts());
        let Some(record) = attempts.find(|record| record.attempt.uuid == lease.attempt) else {
            continue;
        };
        unless(!record.may_run(), || format!("{slot} counts as stopped, but would be restarted"))?;
        unless(healing.has_wrong_probe != has_wrong_probe(&record.policy), || {
            format!("the cluster and the driver have different probes for {slot}")
        })?;
    }
    Ok(())
}
