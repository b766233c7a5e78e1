//! Invariants of the nodes that get traffic.
//!
//! A proxy is a process, so none runs here. Every group counts as being behind a service, whose
//! table is made as for a proxy: from the state that the driver has published.

use std::sync::Arc;

use driver_controller::snapshot::published::Snapshot;
use reconciler_core::{desired::ProbeKind, effect::CommandKind, reconcile::serving};
use tokio::sync::watch;

use super::{
    registry::{CheckResult, unless},
    truth::Route,
};
use crate::{
    bugs::defects::Defect, scenario::event::Event, simulation::Simulation,
    world::config::has_wrong_probe,
};

/// The time that a driver has to act on a report, in milliseconds.
const REPORT_MS: u64 = 1_000;

/// Updates the table of a driver, if it has published a new state.
pub(crate) fn route(
    sim: &mut Simulation,
    process: usize,
    published: &mut watch::Receiver<Arc<Snapshot>>,
) {
    let now = sim.now();
    let (sent_at, table) = sim.truth.tables.entry(process).or_default();
    let is_delayed = sim.defect == Some(Defect::TableDelayed) && now < *sent_at + 10_000;
    if is_delayed || !published.has_changed().unwrap_or(false) {
        return;
    }
    let snapshot = published.borrow_and_update();
    let is_checked = !snapshot.verifying && snapshot.unconfirmed.is_empty();
    let is_checked = is_checked || sim.defect == Some(Defect::ChecksIgnored);
    let is_converged =
        snapshot.driving && snapshot.observed && is_checked && snapshot.standing().converged;

    let cluster = &snapshot.cluster;
    let nodes = cluster.groups().flat_map(|(group, _)| serving(cluster, group));
    let routes = nodes.map(|(node, _)| Route {
        attempt: node.attempt.uuid,
        is_probed: node.policy.probes.readiness.is_some()
            || snapshot.shape().is_behind_service(&node.slot.group),
        has_failing_probe: has_wrong_probe(&node.policy) || node.gives_up().is_some(),
        is_vouched_for: is_converged
            && node.probes().any(|(kind, ..)| kind == ProbeKind::Readiness),
    });
    (*sent_at, *table) = (now, routes.collect());
}

fn table(sim: &Simulation, process: usize) -> &[Route] {
    sim.truth.tables.get(&process).map_or(&[], |(_, table)| table)
}

pub(crate) fn only_ready_get_traffic(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Stepped { process, driver } = event else { return Ok(()) };
    for route in table(sim, *process) {
        let life = sim.truth.lives.get(&route.attempt);
        let Some(life) = life.filter(|life| !life.was_misreported) else { continue };
        sim.coverage.count_if(route.is_probed);
        let was_ready = life.has_run && (life.has_passed || !route.is_probed);
        unless(!was_ready, || format!("{} gets traffic, but was never ready", life.slot))?;
        let Some((_, at)) = life.unready.filter(|(reported_to, _)| reported_to == process) else {
            continue;
        };
        let had_turn = sim.has_stepped && driver.is_idle() && !driver.is_paused();
        unless(had_turn && sim.now() >= at + REPORT_MS, || {
            format!("{} gets traffic, although it was reported as not ready at {at}", life.slot)
        })?;
    }
    Ok(())
}

pub(crate) fn converged_is_probed(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Stepped { process, .. } = event else { return Ok(()) };
    for route in table(sim, *process).iter().filter(|route| route.is_vouched_for) {
        let Some(life) = sim.truth.lives.get(&route.attempt) else { continue };
        sim.coverage.count_if(*process > 0);

        let probe = (*process, route.attempt, ProbeKind::Readiness);
        let has_passed =
            sim.history.answers.passed.contains_key(&probe) && !route.has_failing_probe;
        unless(!has_passed, || {
            format!("the run has converged, but {} has not passed its probe", life.slot)
        })?;
    }
    Ok(())
}

pub(crate) fn unrouted_before_stop(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Entered(call) = event else { return Ok(()) };
    let stops = matches!(call.kind, CommandKind::CancelBootstrap | CommandKind::DestroyLease);
    sim.coverage.count_if(stops);
    unless(
        stops && table(sim, call.process).iter().any(|it| it.attempt == call.attempt.uuid),
        || format!("{} of {}, which still gets traffic", call.kind.as_str(), call.slot),
    )
}
