//! The invariant of the refusal that keeps written files.

use checkpoint::model::record::ShapeSource;

use crate::{
    invariants::{
        registry::{CheckResult, Invariant, invariant},
        truth::{commands_of, healthy},
    },
    scenario::{event::Event, script::Command},
    simulation::Simulation,
    world::work::has_database,
};

pub(crate) const INVARIANTS: [Invariant; 1] = [invariant(
    "database-kept",
    "releases",
    "no deploy takes other code to a group whose running node has a database outside a volume",
    database_kept,
)];

/// The longest time between a driver's question about files and its commit, in milliseconds.
const ANSWER_AGE_MAX: u64 = 5_000;

fn database_kept(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Written(written) = event else { return Ok(()) };
    let Some((row, old)) = written.commit.shape.as_ref().zip(written.shape) else { return Ok(()) };
    let is_up = commands_of(sim, written).any(|command| *command == Command::Up);
    if row.source != ShapeSource::File && !(row.source == ShapeSource::Cli && is_up) {
        return Ok(());
    }

    for record in sim.disk.records().filter(|record| record.outage().is_none()) {
        let Some(life) = healthy(sim, record.attempt.uuid) else { continue };
        let name = &life.slot.group;
        let Some((before, after)) = old.group(name).zip(row.shape.group(name)) else { continue };
        if !has_database(sim, &life.spec) || life.requested_at + ANSWER_AGE_MAX > sim.now() {
            continue;
        }

        sim.coverage.count_if(true);
        if after.count > 0 && after.revision != before.revision && !has_database(sim, &after.spec) {
            return Err(format!("a deploy leaves the database of {} behind", life.slot));
        }
    }
    Ok(())
}
