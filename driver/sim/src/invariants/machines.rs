//! Invariants of rented machines: none is paid for without an end, and none takes outputs with it.

use reconciler_core::{desired::GroupKind, id::LogicalNodeId, problem::ProblemKind};

use super::registry::{CheckResult, Invariant, invariant, unless};
use crate::{
    scenario::{event::Event, script::MachineCall},
    simulation::Simulation,
    world::{
        data_tasks::stored_record,
        machines::{HEAD_START_MS, Machine, TICK_MS, fails, stop_after_ms},
        resources::Resource,
    },
};

/// The time that a working driver has to correct a deadline, in milliseconds.
const ARM_MS: u64 = 30_000;
/// The time that it has to stop a machine whose transfers fail. It may pause a minute between tries.
const PARK_MS: u64 = 90_000;

pub(super) const INVARIANTS: [Invariant; 5] = [
    invariant(
        "idle-machine-stops",
        "jobs",
        "the machine of a stopped node is stopped after `stop_after`, or is a problem if it cannot be",
        idle_machine_stops,
    ),
    invariant(
        "deadline-armed",
        "limits",
        "a machine has the deadline of its `ttl` or of `max_total`, and none without a limit",
        deadline_armed,
    ),
    invariant(
        "stuck-machine-stops",
        "jobs",
        "a machine whose first or last transfer keeps failing is stopped",
        stuck_machine_stops,
    ),
    invariant(
        "machine-keeps-outputs",
        "jobs",
        "no machine destroys itself with outputs that were not fetched",
        machine_keeps_outputs,
    ),
    invariant(
        "settled-services-run",
        "evidence",
        "a settled run has a running workload in each slot of a service that is not stopped",
        settled_services_run,
    ),
];

/// For how many milliseconds a working driver has left a machine in a wrong state.
#[derive(Clone, Copy, Default)]
pub(crate) struct Overdue {
    deadline: u64,
    stop: u64,
    idle: u64,
}

/// Brings [`Overdue`] up to date. Call it at each tick of the watchdogs.
pub(crate) fn count_overdue(sim: &mut Simulation) {
    let mut machines = std::mem::take(&mut sim.machines.by_lease);
    for (id, machine) in &mut machines {
        let before = std::mem::take(&mut machine.overdue);
        let Some(lease) = sim.resources.leases.get(id).filter(|lease| is_attended(sim, lease))
        else {
            continue;
        };
        if !fails(sim, MachineCall::Limit) && !has_right_deadline(sim, lease, machine) {
            machine.overdue.deadline = before.deadline + TICK_MS;
        }
        if !fails(sim, MachineCall::Stop) && machine.is_transfer_failing && !lease.runs() {
            machine.overdue.stop = before.stop + TICK_MS;
        }
        let group = sim.disk.shape().and_then(|row| row.shape.wanted(&lease.slot));
        let is_off = group.is_some_and(|group| group.power.is_off(lease.slot.index));
        let rests = sim.disk.record(&lease.slot).is_some_and(|record| {
            record.is_live() && !record.may_run() && !record.is_open() && !record.is_completed()
        });
        if is_off && rests && !fails(sim, MachineCall::Stop) && !fails(sim, MachineCall::Limit) {
            machine.overdue.idle = before.idle + TICK_MS;
        }
    }
    sim.machines.by_lease = machines;
}

/// True if the machine runs, the journal has its lease, and a driver is able to work.
fn is_attended(sim: &Simulation, lease: &Resource) -> bool {
    let now = sim.now();
    let works = sim
        .processes
        .last()
        .is_some_and(|driver| driver.has_listed && !driver.dead && driver.stalled_until <= now);
    let mut attempts =
        sim.disk.record(&lease.slot).into_iter().flat_map(|record| record.attempts());
    let is_known =
        attempts.any(|one| one.attempt.uuid == lease.attempt && one.stage.lease().is_some());
    works && is_known && lease.is_billed() && sim.full_until <= now && !sim.history.jumped
}

fn has_right_deadline(sim: &Simulation, lease: &Resource, machine: &Machine) -> bool {
    let (Some(setup), Some(row)) = (sim.setup(), sim.disk.shape()) else { return true };
    let group = &lease.slot.group;
    let ttl = setup.ttl.as_ref().filter(|(name, _)| name == group.as_str());
    let ttl_ends =
        ttl.and_then(|(_, seconds)| Some(sim.truth.first_lease.get(group)? + seconds * 1_000));
    let end = match row.shape.wanted(&lease.slot) {
        Some(_) => ttl_ends.into_iter().chain(sim.truth.spend.ends_at).min(),
        None => Some(0),
    };
    if let Some(end) = end {
        let grace = sim.now() + stop_after_ms(sim).unwrap_or(0);
        return machine.deadline.is_some_and(|at| at <= end.max(grace) + HEAD_START_MS + TICK_MS);
    }
    // The machine of a held node is kept for a time, and a removed limit lasts until `up`.
    let is_held = sim
        .disk
        .record(&lease.slot)
        .is_some_and(|record| record.attempts().any(|one| one.hold.is_some()));
    let budget = row.shape.budget();
    machine.deadline.is_none()
        || is_held
        || budget.max_total.is_some()
        || budget.ttl.contains_key(group)
}

/// The slot of the first machine that `is_wrong`.
fn slot_where(sim: &Simulation, is_wrong: impl Fn(Overdue) -> bool) -> Option<&LogicalNodeId> {
    let (id, _) = sim.machines.by_lease.iter().find(|(_, machine)| is_wrong(machine.overdue))?;
    Some(&sim.resources.leases.get(id)?.slot)
}

fn deadline_armed(sim: &Simulation, _event: &Event<'_>) -> CheckResult {
    sim.coverage.count_if(sim.machines.by_lease.values().any(|machine| machine.deadline.is_some()));
    let Some(slot) = slot_where(sim, |overdue| overdue.deadline > ARM_MS) else { return Ok(()) };
    Err(format!("the deadline on the machine of {slot} does not match its limits"))
}

fn stuck_machine_stops(sim: &Simulation, _event: &Event<'_>) -> CheckResult {
    sim.coverage.count_if(sim.machines.by_lease.values().any(|machine| machine.overdue.stop > 0));
    let Some(slot) = slot_where(sim, |overdue| overdue.stop > PARK_MS) else { return Ok(()) };
    Err(format!("the machine of {slot} keeps running, although its transfers fail"))
}

fn machine_keeps_outputs(sim: &Simulation, _event: &Event<'_>) -> CheckResult {
    sim.coverage.count_if(sim.machines.has_ended_with_outputs);
    let Some(slot) = &sim.machines.lost_outputs else { return Ok(()) };
    Err(format!("the machine of {slot} has destroyed itself with outputs that were not fetched"))
}

fn settled_services_run(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Settled { driver } = event else { return Ok(()) };
    let groups = driver.controller().shape().groups();
    for group in groups.filter(|group| group.policy.kind == GroupKind::Service) {
        for index in (0..group.count).filter(|index| !group.power.is_off(*index)) {
            let slot = LogicalNodeId::new(group.group.clone(), index);
            let runs =
                sim.resources.leases.values().any(|lease| lease.slot == slot && lease.runs());
            sim.coverage.count();
            unless(!runs, || format!("the run has converged, but {slot} does not run"))?;
        }
    }
    Ok(())
}

fn idle_machine_stops(sim: &Simulation, _event: &Event<'_>) -> CheckResult {
    sim.coverage.count_if(sim.machines.by_lease.values().any(|machine| machine.overdue.idle > 0));
    let limit = stop_after_ms(sim).unwrap_or(0) + PARK_MS;
    let Some(slot) = slot_where(sim, |overdue| overdue.idle > limit) else { return Ok(()) };
    let cannot_stop = sim.setup().is_some_and(|setup| setup.cannot_stop);
    let is_reported = stored_record(sim).problems.iter().any(|problem| {
        problem.kind == ProblemKind::MachineIdle && problem.subject == slot.to_string()
    });
    unless(!(cannot_stop && is_reported), || {
        format!("{slot} is stopped, and its machine is still billed in full")
    })
}
