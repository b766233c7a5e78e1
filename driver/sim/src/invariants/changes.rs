//! Invariants of changes to a run: maintenance windows, supply checks, migrations and failovers.

use checkpoint::model::record::ShapeSource;
use reconciler_core::{
    desired::{ClusterShape, GroupKind, Location, RunNodeGroupSpec, SiteMark},
    effect::CommandKind,
    id::Uuid,
    observed::NodeRecord,
};

use super::{
    commits::each,
    registry::{CheckResult, unless},
    truth::{Life, commands_of, healthy},
};
use crate::{
    scenario::{event::Event, model::Input, script::Command},
    simulation::Simulation,
    world::{
        config::{CRON, FIRST_MINUTE, RENTED},
        hosts::OWN,
        machines::stop_after_ms,
        resources::{Origin, Resource},
    },
};

/// How long an image counts as verified, in milliseconds: five minutes, and the time to send.
const VERIFIED_MS: u64 = 301_000;

pub(crate) fn disrupts_in_window(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Written(written) = event else { return Ok(()) };
    let Some((row, old)) = written.commit.shape.as_ref().zip(written.shape) else { return Ok(()) };
    let Some((start, length)) = sim.setup().and_then(|setup| setup.window) else { return Ok(()) };
    let minute = written.commit.at.as_millis() / 60_000;
    let is_open = (FIRST_MINUTE + start..FIRST_MINUTE + start + length).contains(&minute);

    let may_disrupt = commands_of(sim, written).any(|it| {
        matches!(
            it,
            Command::Plain(Input::Rollback(_))
                | Command::Restore(_)
                | Command::RestoreGroup(_)
                | Command::Override(_)
        )
    });
    let is_exempt = row.source == ShapeSource::Driver
        || super::autoscale::decision(sim, written).is_some()
        || (row.source == ShapeSource::Cli && (may_disrupt || sim.overrides_maintenance()));
    sim.coverage.count_if(!is_open && !is_exempt);
    let lives = sim.disk.records().filter_map(|record| healthy(sim, record.attempt.uuid));
    // The node of a one-off command goes when that has ended, at any time.
    let mut protected = lives.filter(|life| !is_open && !is_exempt && !life.spec.is_one_off());
    // A backup with `stop` has a schedule of its own.
    let record = crate::world::data_tasks::stored_record(sim);
    let is_backed_up = |life: &Life| record.stopped().any(|(_, slot)| *slot == life.slot);
    let hit = protected.find(|life| disrupts(life, old, &row.shape) && !is_backed_up(life));
    hit.map_or(Ok(()), |life| Err(format!("a change disrupts {} outside the window", life.slot)))
}

/// Returns true if a running node may stay as it is under `old`, but not under `new`.
fn disrupts(life: &Life, old: &ClusterShape, new: &ClusterShape) -> bool {
    let index = life.slot.index;
    let location = Location::new(life.spec.provider.clone(), life.spec.site().map(Into::into));
    let stays = |shape: &ClusterShape| {
        let group = shape.wanted(&life.slot)?;
        if group.group.as_str() == CRON {
            // A run keeps its revision.
            return (!group.power.is_off(index)).then_some(0);
        }
        let moves = group.policy.kind == GroupKind::Service
            && life.spec.volume_mounts().is_empty()
            && shape.placement().mark(&location) == Some(SiteMark::Draining);
        let stays = group.revision == life.revision && !group.power.is_off(index) && !moves;
        stays.then(|| group.power.round(index))
    };
    stays(old).is_some_and(|round| stays(new).is_none_or(|next| next > round))
}

pub(crate) fn image_verified(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Entered(call) = event else { return Ok(()) };
    // A rented machine has run its image since it was created.
    let is_machine = call.provider == RENTED && stop_after_ms(sim).is_some();
    let uses = call.kind == CommandKind::CreateLease
        || (call.kind == CommandKind::StartBootstrap && !is_machine);
    let life = sim.truth.lives.get(&call.attempt.uuid).filter(|_| uses);
    let Some(image) = life.and_then(|life| life.spec.shape.image.clone()) else { return Ok(()) };
    sim.coverage.count();
    let passed = sim.truth.verified.get(&(call.process, image));
    unless(passed.is_none_or(|(at, _)| at + VERIFIED_MS < call.at), || {
        format!("{} of {}, whose image last passed at {passed:?}", call.kind.as_str(), call.slot)
    })
}

/// Calls `check` for each healthy node whose removal a commit begins, although its slot is wanted at
/// another revision.
pub(super) fn each_replaced(
    sim: &Simulation,
    event: &Event<'_>,
    check: impl Fn(&Life, &RunNodeGroupSpec) -> CheckResult,
) -> CheckResult {
    each(event, |slot, before, after| {
        let wanted = sim.disk.shape().and_then(|row| row.shape.wanted(slot));
        let Some((old, wanted)) = before.zip(wanted.filter(|it| it.group.as_str() != CRON)) else {
            return Ok(());
        };
        let is_going = |one: &NodeRecord| one.deletion.is_some();
        let goes = after.and_then(|record| record.of_attempt(old.attempt)).is_some_and(is_going);
        let is_replaced =
            old.is_ready() && !is_going(old) && goes && !wanted.power.is_off(slot.index);
        let life = healthy(sim, old.attempt.uuid)
            .filter(|it| is_replaced && it.revision != wanted.revision);
        life.map_or(Ok(()), |life| check(life, wanted))
    })
}

pub(crate) fn update_verified_first(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Written(written) = event else { return Ok(()) };
    each_replaced(sim, event, |old, wanted| {
        let image = wanted.spec.shape.image.clone().filter(|_| !sim.history.jumped);
        let Some(image) = image else { return Ok(()) };
        sim.coverage.count();
        let passed = sim.truth.verified.get(&(written.process, image)).map(|(_, at)| at);
        unless(passed < sim.truth.revised_at.get(&wanted.group), || {
            format!("{} is removed before the image of its successor has passed", old.slot)
        })
    })
}

/// How long the first new node of a group without probes must survive, in milliseconds.
const TRIAL_MS: u64 = 5_000;

/// The nodes of the revision `wanted` that have run, if a service is being updated to it. Empty if
/// one of them was in trouble, and during a rollback.
fn new_nodes<'a>(sim: &'a Simulation, wanted: &RunNodeGroupSpec) -> Vec<&'a Life> {
    let mut updates = sim.disk.rollouts().filter(|(name, _)| **name == wanted.group);
    let is_update =
        updates.any(|(_, it)| it.target == wanted.revision && !it.reverts && it.prior.is_some());
    let lives = sim.truth.lives.iter().filter(|(_, life)| {
        life.slot.group == wanted.group && life.revision == wanted.revision && life.has_run
    });
    let counts =
        |life: &&Life| life.slot.index < wanted.count && !wanted.power.is_off(life.slot.index);
    let all: Option<Vec<_>> =
        lives.map(|(attempt, _)| healthy(sim, *attempt).filter(counts)).collect();
    all.filter(|_| is_update && wanted.policy.kind == GroupKind::Service).unwrap_or_default()
}

pub(crate) fn first_node_survives(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    each_replaced(sim, event, |old, wanted| {
        // After `down`, the driver no longer knows the version of the file.
        let is_declared = sim
            .disk
            .shape()
            .is_some_and(|row| row.shape.origin().groups.contains_key(&wanted.group));
        let applies = is_declared && wanted.policy.probes.is_empty() && !sim.history.jumped;
        let first = new_nodes(sim, wanted).iter().filter_map(|life| life.started_at).min();

        // Time without this driver does not count.
        let Event::Written(written) = event else { return Ok(()) };
        let first = first.map(|at| at.max(sim.processes[written.process].began_at));
        sim.coverage.count_if(applies && first.is_some());
        unless(applies && first.is_some_and(|at| sim.now() < at + TRIAL_MS), || {
            format!("{} is removed, although no new node has run for five seconds", old.slot)
        })
    })
}

pub(crate) fn canary_pauses(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let canary = sim.setup().and_then(|setup| setup.canary.as_ref());
    let Some((name, nodes)) = canary.filter(|(name, _)| !sim.truth.resumed.contains(name)) else {
        return Ok(());
    };
    each_replaced(sim, event, |old, wanted| {
        let (new, changed_at) = (new_nodes(sim, wanted), sim.truth.changed_at.get(&wanted.group));
        // Nodes from before the last edit may have been there when the update began.
        let applies = wanted.group.as_str() == name
            && !sim.truth.rolled_back.contains(&wanted.group)
            && new.iter().all(|it| Some(&it.requested_at) >= changed_at);
        let is_candidate = new.iter().any(|life| life.slot == old.slot);
        sim.coverage.count_if(applies);
        unless(applies && !is_candidate && new.len() >= *nodes as usize, || {
            format!("{} is removed, although the canary of {nodes} is complete", old.slot)
        })
    })
}

pub(crate) fn migration_keeps_capacity(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    each_replaced(sim, event, |old, wanted| {
        let mut open = sim.disk.shape().into_iter().flat_map(|row| row.shape.open_migrations());
        let migrates = open.any(|(group, _)| group.group == wanted.group)
            && old.spec.provider != wanted.spec.provider
            && wanted.policy.kind == GroupKind::Service;
        let is_successor = |(attempt, new): (&Uuid, &Life)| {
            let was_ready =
                new.has_run && (new.has_passed || wanted.policy.probes.readiness.is_none());

            // An old node that was repaired beside its candidate is the younger of the two.
            let is_candidate = new.revision == wanted.revision
                && sim.resources.of_attempt(*attempt).is_some_and(Resource::runs);
            new.slot == old.slot
                && (new.requested_at > old.requested_at || is_candidate)
                && was_ready
        };
        sim.coverage.count_if(migrates);
        unless(migrates && !sim.truth.lives.iter().any(is_successor), || {
            format!(
                "{} is removed before its successor on {} was ready",
                old.slot, wanted.spec.provider
            )
        })
    })
}

pub(crate) fn migration_commits_last(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Written(written) = event else { return Ok(()) };
    let Some((row, old)) = written.commit.shape.as_ref().zip(written.shape) else { return Ok(()) };
    old.open_migrations().try_for_each(|(group, generation)| {
        let migration = row.shape.origin().migrations.get(&group.group);
        let is_committed = migration.is_some_and(|migration| migration.committed >= generation);
        sim.coverage.count_if(is_committed);
        // Back on `own`, a group overflows as its file says.
        let overflows = group.spec.provider.as_str() == OWN
            && sim
                .setup()
                .is_some_and(|it| it.overflow.iter().any(|name| name == group.group.as_str()));
        let left = sim.resources.leases.values().filter(|_| is_committed).find(|lease| {
            let is_old = lease.provider != group.spec.provider.as_str()
                && !(overflows && lease.provider == RENTED);
            // The journal keeps a copy on an unreachable host, and destroys it when that returns.
            let life = sim.truth.lives.get(&lease.attempt);
            is_old
                && !life.is_some_and(|life| life.was_left_behind)
                && lease.slot.group == group.group
                && lease.origin == Origin::Ours
        });
        left.map_or(Ok(()), |left| {
            Err(format!("the migration is committed while {} is on {}", left.slot, left.provider))
        })
    })
}

pub(crate) fn failover_is_quiet(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    sim.coverage.count_if(matches!(event, Event::Began { .. }) && sim.truth.settled_at.is_some());
    let Event::Entered(call) = event else { return Ok(()) };
    let is_settled =
        sim.disk.shape().is_some_and(|row| Some(row.shape.generation) == sim.truth.settled_at);
    // After a clock jump, the scheduled job may still be due.
    let is_due = sim.history.jumped && call.slot.group.as_str() == CRON;
    let is_repair = sim.truth.disturbed.contains(&call.slot);
    unless(is_settled && !is_due && !is_repair, || {
        format!("the new driver sends {} of {}", call.kind.as_str(), call.slot)
    })
}
