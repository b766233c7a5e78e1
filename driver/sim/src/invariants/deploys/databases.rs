//! Invariants of the refusal that keeps written files.

use checkpoint::model::record::ShapeSource;
use driver_protocol::RefusalCode;
use reconciler_core::hazard::Hazard;

use crate::{
    invariants::{
        registry::{CheckResult, Invariant, invariant},
        truth::{commands_of, healthy},
    },
    scenario::{event::Event, model::Input, script::Command},
    simulation::Simulation,
    world::work::has_database,
};

pub(crate) const INVARIANTS: [Invariant; 2] = [
    invariant(
        "database-kept",
        "releases",
        "no deploy takes other code to a group whose running node has a database outside a volume",
        database_kept,
    ),
    invariant(
        "database-blocks-no-repair",
        "releases",
        "a database outside a volume refuses no rollback and no restart",
        blocks_no_repair,
    ),
];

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

fn blocks_no_repair(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Refused(refusal) = event else { return Ok(()) };
    if !matches!(refusal.code, RefusalCode::Hazard { code: Hazard::DatabaseLeftBehind, .. }) {
        return Ok(());
    }

    sim.coverage.count_if(true);
    let command = sim.requests.front();
    let is_deploy = matches!(
        command,
        Some(
            Command::Up
                | Command::SetVariable(_)
                | Command::Plain(Input::File(..) | Input::Revise(..))
                | Command::Override(Input::File(..) | Input::Revise(..))
        )
    );
    if is_deploy { Ok(()) } else { Err(format!("a database refuses {command:?}")) }
}
