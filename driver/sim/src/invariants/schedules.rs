//! Invariants of the scheduled job. The times of its firings are computed from the setup.

use reconciler_core::{effect::CommandKind, observed::NodeRecord};

use super::registry::{CheckResult, unless};
use crate::{
    scenario::event::Event,
    simulation::Simulation,
    world::config::{CRON, FIRST_MINUTE, LAST_CRON_MINUTE},
};

/// The time that a driver has to notice a firing, in milliseconds.
const STEP_MS: u64 = 1_000;

/// The latest firing up to the wall clock time `at`.
fn firing_before(sim: &Simulation, at: u64) -> Option<u64> {
    let every = sim.setup()?.schedule?.every * 1_000;
    let at = at.min((FIRST_MINUTE + LAST_CRON_MINUTE + 1) * 60_000 - 1);
    (at >= FIRST_MINUTE * 60_000).then(|| at / every * every)
}

pub(crate) fn firing_runs_once(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    if let (Event::Written(_), [.., before, last]) = (event, sim.truth.firings.as_slice()) {
        // All firings up to the earlier time were handled by then, so the later one needs another.
        return unless(firing_before(sim, *last).is_none_or(|due| due <= *before), || {
            format!("the schedule fires at {before} and at {last}, but is not due in between")
        });
    }
    let Event::Entered(call) = event else { return Ok(()) };
    if call.kind != CommandKind::StartBootstrap || call.slot.group.as_str() != CRON {
        return Ok(());
    }
    let others = sim.truth.lives.iter().filter(|(attempt, _)| **attempt != call.attempt.uuid);
    let ran = others.filter(|(_, it)| it.slot == call.slot && it.has_run && !it.was_misreported);
    let (ran, runs) = (ran.count(), sim.truth.runs);
    sim.coverage.count_if(ran > 0);
    unless(ran >= runs, || format!("{} starts workload {} for {runs} runs", call.slot, ran + 1))
}

pub(crate) fn run_starts_current(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let (Event::Written(written), Some(row)) = (event, sim.disk.shape()) else { return Ok(()) };
    let mut creates = written.commit.intents.iter().filter(|intent| {
        intent.action.kind() == CommandKind::CreateLease && intent.slot.group.as_str() == CRON
    });
    creates.try_for_each(|intent| {
        let first_try = sim.disk.record(&intent.slot).filter(|it| it.backoff.failures == 0);
        let both = first_try.zip(row.shape.group(&intent.slot.group));
        let is_old = both.is_some_and(|(record, group)| record.revision != group.revision);
        sim.coverage.count_if(both.is_some_and(|(_, group)| {
            sim.truth
                .lives
                .values()
                .any(|life| life.slot == intent.slot && life.revision != group.revision)
        }));
        unless(is_old && !super::deploys::course::is_migration_open(sim, &row.shape), || {
            format!("{} starts a run with a revision that was replaced", intent.slot)
        })
    })
}

pub(crate) fn firing_not_missed(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Stepped { process, driver } = event else { return Ok(()) };
    let handled = sim.truth.firings.last().filter(|_| sim.truth.is_firing && !sim.history.jumped);
    let Some(handled) = handled.filter(|_| sim.has_had_turn(*process, driver)) else {
        return Ok(());
    };
    sim.coverage.count();
    let due = firing_before(sim, sim.wall().as_millis() - STEP_MS).filter(|due| due > handled);
    due.map_or(Ok(()), |due| Err(format!("the firing at {due} has not been handled")))
}

/// Returns true for an attempt of the scheduled job that was started at least `time_limit` ago.
/// A new driver must first look whether it has succeeded in the meantime.
pub(crate) fn is_over_its_time_limit(sim: &Simulation, record: &NodeRecord) -> bool {
    let limit = sim.setup().and_then(|setup| setup.schedule?.time_limit);
    let life = sim.truth.lives.get(&record.attempt.uuid);
    let life = life.filter(|life| life.slot.group.as_str() == CRON);
    if life.is_some_and(|life| {
        life.ended_before_takeover && !life.was_troubled && !life.was_misreported
    }) {
        return false;
    }
    let started = life.map(|life| life.started_at.unwrap_or(life.requested_at));
    started.zip(limit).is_some_and(|(at, limit)| at + limit * 1_000 <= sim.now())
}
