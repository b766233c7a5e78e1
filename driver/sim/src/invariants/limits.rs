//! Invariants of the cost budget, of `ttl` and of the restart budget.

use reconciler_core::{desired::GroupKind, effect::CommandKind};

use super::{
    effects::created,
    registry::{CheckResult, unless},
};
use crate::{
    scenario::{event::Event, fleet::START_TIME_MS},
    simulation::Simulation,
    world::{
        config::{HOURLY_DOLLARS, RENTED},
        resources::{Origin, Resource},
        training::TRAIN,
    },
};

/// The time that a driver has to notice a limit, in milliseconds.
const STEP_MS: u64 = 1_000;

pub(crate) fn hourly_limit(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let limit = created(sim, event).filter(|call| call.provider == RENTED).and(sim.setup());
    let Some(limit) = limit.and_then(|setup| setup.max_per_hour) else { return Ok(()) };
    // A stopped machine may be started at any time.
    let leases = sim.resources.leases.values();
    let rented = leases.filter(|lease| lease.provider == RENTED && lease.origin == Origin::Ours);
    let price = rented.count() as u64 * HOURLY_DOLLARS;
    sim.coverage.count_if(price >= limit);
    unless(price > limit, || format!("the leases cost ${price} an hour, limit ${limit}"))
}

pub(crate) fn spend_capped(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Some(end) = sim.truth.spend.ends_at.filter(|_| !sim.history.jumped) else { return Ok(()) };
    if let Event::Written(written) = event {
        let is_late = written.commit.at.as_millis() > START_TIME_MS + end;
        let mut creates =
            written.commit.intents.iter().filter(|it| it.action.kind() == CommandKind::CreateLease);
        return unless(is_late && creates.any(|it| it.provider.as_str() == RENTED), || {
            format!("a machine is rented, although max_total was spent at {end}")
        });
    }
    given_up(sim, event, ("max_total", end), |lease| lease.provider == RENTED)
}

pub(crate) fn ttl_ends(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let ttl = sim.setup().and_then(|setup| setup.ttl.as_ref()).filter(|_| !sim.history.jumped);
    let Some((name, seconds)) = ttl else { return Ok(()) };
    // A job that may have succeeded in time gets to bring its outputs home. It must not run again.
    let mut of_job =
        sim.resources.leases.values().filter(|lease| lease.slot.group.as_str() == name);
    let has_lease = of_job.clone().next().is_some();
    let has_ended = |lease: &Resource| {
        !lease.runs() && sim.truth.lives.get(&lease.attempt).is_some_and(|life| life.has_run)
    };
    let may_fetch = |lease: &Resource| name == TRAIN || has_default_outputs(sim, lease);
    let is_fetching = of_job.all(|lease| has_ended(lease) && may_fetch(lease));
    if is_fetching && (name == TRAIN || has_lease) && !matches!(event, Event::Waits) {
        return Ok(());
    }
    let first = sim.truth.first_lease.iter().find(|(group, _)| group.as_str() == name);
    // Once the group is emptied it has no first lease, and only its removal is left to check.
    let expired =
        || sim.disk.shape()?.shape.budget().expiry.groups.keys().find(|it| it.as_str() == name);
    let end = first.map(|(_, at)| at + seconds * 1_000).or_else(|| expired().map(|_| 0));
    end.map_or(Ok(()), |end| {
        given_up(sim, event, ("ttl", end), |it| it.slot.group.as_str() == name)
    })
}

/// True for the lease of a job on a rented machine that has files. The file decides that, not the driver.
fn has_default_outputs(sim: &Simulation, lease: &Resource) -> bool {
    let Some(config) = &sim.config else { return false };
    let mut groups = config.groups.iter().map(|(group, _)| group);
    let is_job =
        groups.any(|group| group.name == lease.slot.group.as_str() && group.kind == GroupKind::Job);
    is_job && lease.provider == RENTED && config.setup.training.is_some()
}

/// Checks that the leases under a limit that ended at `end` are unwanted as soon as a driver has
/// had its turn, and are gone without the help of an operator.
fn given_up(
    sim: &Simulation,
    event: &Event<'_>,
    (limit, end): (&str, u64),
    is_under: impl Fn(&Resource) -> bool,
) -> CheckResult {
    sim.coverage.count_if(sim.now() >= end + STEP_MS);
    let mut leases =
        sim.resources.leases.values().filter(|it| it.origin == Origin::Ours && is_under(it));
    let left = if sim.now() < end + STEP_MS {
        None
    } else if let Event::Stepped { process, driver } = event {
        let shape = sim.disk.shape().filter(|_| sim.has_had_turn(*process, driver));
        shape.and_then(|row| leases.find(|lease| row.shape.wanted(&lease.slot).is_some()))
    } else if matches!(event, Event::Waits) {
        // Only a person gives up outputs that cannot be fetched. Their machine is stopped meanwhile.
        leases.find(|lease| {
            let machine = sim.machines.by_lease.get(&sim.resources.id_of(lease.attempt));
            let lacks_last_fetch = sim.truth.training.unfetched.contains(&lease.attempt)
                || machine.is_some_and(|machine| machine.is_parked);
            !(lease.is_stopped && lacks_last_fetch)
        })
    } else {
        None
    };
    left.map_or(Ok(()), |left| Err(format!("{} is kept, although {limit} was reached", left.slot)))
}

pub(crate) fn restarts_budgeted(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Written(_) = event else { return Ok(()) };
    let budget = sim.setup().and_then(|setup| setup.restart_budget).filter(|_| !sim.history.jumped);
    let Some(((attempts, seconds), last)) = budget.zip(sim.truth.restarts.last()) else {
        return Ok(());
    };
    let recent =
        sim.truth.restarts.iter().filter(|at| last.since(**at).get() < seconds * 1_000).count();
    sim.coverage.count_if(recent >= attempts as usize);
    unless(recent > attempts as usize, || {
        format!("{recent} restarts in {seconds} s, budget {attempts}")
    })
}
