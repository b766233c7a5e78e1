//! Invariants of the problems that are reported, and of the nodes that backups stop.

use reconciler_core::{
    observed::gateways::Machine,
    problem::{Problem, ProblemKind},
    run_record::RunRecord,
};

use crate::invariants::{
    registry::{CheckResult, Invariant, invariant, unless},
    truth::healthy,
};
use crate::{
    scenario::event::{Event, Written},
    simulation::Simulation,
    world::{data_tasks::stored_record, hosts::OWN, resources::Resource, work::Effect},
};

/// The time in which a working driver reports an unreachable host, in milliseconds.
const REPORT_MS: u64 = 30_000;

pub(crate) const INVARIANTS: [Invariant; 3] = [
    invariant(
        "problems-reported-once",
        "durability",
        "a lasting outage is reported, and a problem has one event when it begins and one when it ends",
        problems_reported_once,
    ),
    invariant(
        "backup-stops-writers",
        "schedules",
        "a backup with `stop` reads its volume only after a journaled stop of the writers",
        backup_stops_writers,
    ),
    invariant(
        "backup-starts-writers",
        "schedules",
        "a settled run has no node that is stopped for a backup",
        backup_starts_writers,
    ),
];

fn is_reported(record: &RunRecord, host: &str) -> bool {
    let mut outages =
        record.problems.iter().filter(|problem| problem.kind == ProblemKind::HostUnreachable);
    outages.any(|problem| {
        let own = OWN.parse().expect("a valid provider name");
        problem.subject == Machine::Host(own, host.to_owned()).to_string()
    })
}

/// Records the outages whose report begins with a commit.
pub(crate) fn count_reports(sim: &mut Simulation, written: &Written<'_>) {
    let record = stored_record(sim);
    for (host, outages) in &mut sim.truth.outages {
        let was_reported = is_reported(written.run_record, host);
        outages.reports += u32::from(!was_reported && is_reported(&record, host));
    }
}

/// Compares the reports with the real outages.
fn outages_reported(sim: &Simulation, process: usize) -> CheckResult {
    let Some(row) = sim.disk.shape() else { return Ok(()) };
    if sim.history.jumped || row.shape.origin().down {
        return Ok(());
    }
    let stalled_until = sim.processes[process].stalled_until;
    let able_since = sim.truth.hindered_at.max(sim.taken_at).max(stalled_until);
    let able_since = able_since.max(sim.truth.slow_listing_ends);
    // The loss of a drained host is no problem.
    for (host, outages) in
        sim.truth.outages.iter().filter(|(host, _)| !sim.truth.ever_drained.contains(*host))
    {
        let is_due = sim.resources.down.contains(host)
            && sim.now() > outages.since.max(able_since) + REPORT_MS;
        sim.coverage.count_if(is_due);
        unless(is_due && !is_reported(&stored_record(sim), host), || {
            format!("{host} has been down since {}, and nobody was told", outages.since)
        })?;
        unless(outages.reports > outages.count, || {
            format!("{} reports for {} outages of {host}", outages.reports, outages.count)
        })?;
    }
    Ok(())
}

fn problems_reported_once(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    if let Event::Stepped { process, driver } = event
        && !sim.truth.outages.is_empty()
        && sim.has_had_turn(*process, driver)
    {
        return outages_reported(sim, *process);
    }
    if let Event::Settled { .. } = event {
        let stale = sim.truth.outages.keys().find(|host| is_reported(&stored_record(sim), host));
        return stale.map_or(Ok(()), |host| Err(format!("{host} is back, and nobody was told")));
    }
    let Event::Written(written) = event else { return Ok(()) };
    let before = written.run_record;
    let only_in = |list: &[Problem], other: &[Problem]| {
        list.iter().filter(|one| !other.iter().any(|known| known.is_same(one))).count()
    };
    let after = &stored_record(sim).problems;
    let changes = only_in(&before.problems, after) + only_in(after, &before.problems);
    let events = written.commit.events.iter().filter(|event| event.kind == "problem").count();
    unless(changes != events, || {
        format!("{events} events for the change from {:?} to {after:?}", before.problems)
    })
}

/// The group that writes to the volume, if only backups have ever stopped or started it.
fn writer_left_to_backups(sim: &Simulation) -> Option<&str> {
    let writer = sim.setup().filter(|setup| setup.backups_stop)?.writer.as_deref()?;
    (!sim.truth.switched.contains(writer)).then_some(writer)
}

fn running<'a>(sim: &'a Simulation, group: &'a str) -> impl Iterator<Item = &'a Resource> {
    sim.resources
        .leases
        .values()
        .filter(move |lease| lease.runs() && lease.slot.group.as_str() == group)
}

fn backup_stops_writers(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Worked { effect: Effect::Data(job), .. } = event else { return Ok(()) };
    if !job.action.only_reads() || !sim.setup().is_some_and(|setup| setup.backups_stop) {
        return Ok(());
    }
    if let Some(writer) = writer_left_to_backups(sim)
        && !sim.history.jumped
    {
        sim.coverage.count();
        for lease in running(sim, writer) {
            unless(healthy(sim, lease.attempt).is_some(), || {
                format!("{} writes during the backup", lease.slot)
            })?;
        }
    }
    let record = stored_record(sim);
    let stop = record
        .open_tasks()
        .find(|task| task.action == job.action)
        .ok_or("the journal has no stop")?;
    for node in stop.slots.iter().filter_map(|slot| sim.disk.record(slot)) {
        // A person has restarted it. The volume's lock delays that, or the backup counts as failed.
        let group = sim.disk.shape().and_then(|row| row.shape.wanted(&node.slot));
        let is_on = group.is_some_and(|group| !group.power.is_off(node.slot.index));
        if is_on && sim.truth.switched.contains(node.slot.group.as_str()) {
            continue;
        }

        // The backup gives up on a node that cannot be stopped, and then counts as failed.
        let is_stuck = node.is_cut_off() || node.hold.is_some() || sim.history.jumped;
        unless(node.may_run() && !is_stuck, || format!("{} still runs", node.slot))?;
    }
    Ok(())
}

fn backup_starts_writers(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let (Event::Settled { .. }, Some(row)) = (event, sim.disk.shape()) else { return Ok(()) };
    if let Some(writer) = writer_left_to_backups(sim)
        && !row.shape.origin().down
        && !row.shape.is_blank()
    {
        sim.coverage.count();
        unless(running(sim, writer).next().is_none(), || {
            format!("{writer} does not run after its backups")
        })?;
    }
    let record = stored_record(sim);
    let stopped: Vec<_> = record.stopped().collect();
    unless(!stopped.is_empty(), || format!("still stopped: {stopped:?}"))
}
