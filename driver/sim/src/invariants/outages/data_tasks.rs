//! Invariants of the work that replaces or deletes data.

use reconciler_core::run_record::{DataAction, VolumeAction};

use crate::invariants::registry::{CheckResult, Invariant, invariant, unless};
use crate::{
    scenario::event::Event,
    simulation::Simulation,
    world::{data_tasks::stored_record, work::Effect},
};

pub(crate) const INVARIANTS: [Invariant; 5] = [
    invariant(
        "archive-of-one-moment",
        "durability",
        "no archive is made of a volume that changed during its copy",
        archive_of_one_moment,
    ),
    invariant(
        "deleted-claim-stays",
        "durability",
        "no backup stops a node whose claim was deleted before the request",
        deleted_claim_stays,
    ),
    invariant(
        "good-archive-kept",
        "schedules",
        "`keep` never deletes the last consistent archive",
        good_archive_kept,
    ),
    invariant(
        "restore-spares-writes",
        "durability",
        "a restore is repeated only if no writer has started since its first attempt",
        restore_spares_writes,
    ),
    invariant(
        "slot-data-goes-last",
        "durability",
        "slot data is deleted only if its slot has no lease and is not wanted",
        slot_data_goes_last,
    ),
];

fn archive_of_one_moment(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Settled { .. } = event else { return Ok(()) };
    let copies_torn = &sim.attachments.data.copies_torn;
    sim.coverage.count_if(!copies_torn.is_empty());
    unless(copies_torn.contains(&true), || "an archive has files of different moments".to_owned())
}

fn deleted_claim_stays(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Written(written) = event else { return Ok(()) };
    let Some(deleted_at) = sim.attachments.data.claim_deleted_at else { return Ok(()) };
    let record = stored_record(sim);
    for queued in written.run_record.open_tasks().filter(|task| task.since > deleted_at) {
        sim.coverage.count();
        let stops = record.task(queued.number).is_some_and(|task| !task.stopped().is_empty());
        unless(stops && queued.stopped().is_empty(), || {
            format!("the {} stops a node, and its data goes with it", queued.action)
        })?;
    }
    Ok(())
}

fn good_archive_kept(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Worked { effect: Effect::Prune(path), .. } = event else { return Ok(()) };
    let archives = &sim.attachments.data.archives;
    sim.coverage.count();
    let good: Vec<_> =
        archives.iter().filter(|(_, is_good)| **is_good).map(|(path, _)| path.as_str()).collect();
    unless(good == [*path], || format!("{path} is the last good archive of {archives:?}"))
}

fn restore_spares_writes(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let data = &sim.attachments.data;
    if let Event::Worked { effect: Effect::Data(job), .. } = event
        && let Some(work) = job.action.on_volume()
        && let VolumeAction::Restore { name, .. } = &work.action
        && let Some(first) = data.restores.get(name)
    {
        sim.coverage.count();
        return unless(data.writer_started > *first, || {
            format!("{name} is restored again, over what was written since {}", data.writer_started)
        });
    }
    Ok(())
}

fn slot_data_goes_last(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Worked { effect: Effect::Data(job), .. } = event else { return Ok(()) };
    let DataAction::DeleteSlotData(sets) = &job.action else { return Ok(()) };
    for set in sets {
        sim.coverage.count();
        let slot = set.id.parse().map_err(|error| format!("{}: {error}", set.id))?;
        let is_used = sim.resources.leases.values().any(|lease| lease.slot == slot);
        let is_wanted = sim.disk.shape().is_some_and(|row| row.shape.wanted(&slot).is_some());
        unless(is_used || is_wanted, || format!("{slot} still needs its data"))?;
    }
    Ok(())
}
