//! Invariants of the problems that are reported, and of the nodes that backups stop.

use reconciler_core::{backup, problem::Problem};

use crate::invariants::registry::{CheckResult, Invariant, invariant, unless};
use crate::{scenario::event::Event, simulation::Simulation, world::work::Effect};

pub(crate) const INVARIANTS: [Invariant; 3] = [
    invariant(
        "problems-reported-once",
        "durability",
        "a problem has one event when it begins and one when it ends, whichever driver leads",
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

fn problems_reported_once(_: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Written(written) = event else { return Ok(()) };
    let (Some(before), Some(row)) = (written.shape, &written.commit.shape) else { return Ok(()) };
    let only_in = |list: &[Problem], other: &[Problem]| {
        list.iter().filter(|one| !other.iter().any(|known| known.is_same(one))).count()
    };
    let after = &row.shape.reported;
    let changes = only_in(&before.reported, after) + only_in(after, &before.reported);
    let events = written.commit.events.iter().filter(|event| event.kind == "problem").count();
    unless(changes != events, || {
        format!("{events} events for the change from {:?} to {after:?}", before.reported)
    })
}

fn backup_stops_writers(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Worked { effect: Effect::Backup(backup), .. } = event else { return Ok(()) };
    let Some(row) = sim.disk.shape() else { return Ok(()) };
    if !sim.setup().is_some_and(|setup| setup.backups_stop) {
        return Ok(());
    }
    let stop = row.shape.timetable.stops.get(&backup.volume).ok_or("the journal has no stop")?;
    for node in stop.slots.iter().filter_map(|slot| sim.disk.record(slot)) {
        // The backup gives up on a node that cannot be stopped, and then counts as failed.
        let is_stuck = node.is_cut_off() || node.hold.is_some() || sim.history.jumped;
        unless(node.may_run() && !is_stuck, || format!("{} still runs", node.slot))?;
    }
    Ok(())
}

fn backup_starts_writers(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let (Event::Settled { .. }, Some(row)) = (event, sim.disk.shape()) else { return Ok(()) };
    let stopped: Vec<_> = backup::stopped(&row.shape).collect();
    unless(!stopped.is_empty(), || format!("still stopped: {stopped:?}"))
}
