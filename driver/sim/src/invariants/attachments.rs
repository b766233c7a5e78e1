//! Invariants of volumes, slot data and networks.

use checkpoint::store::ResourceStore as _;
use reconciler_core::{
    desired::ClusterShape,
    effect::{Action, CommandKind, NodeManagerCommand},
    id::ResourceId,
    resource::{ResourceAction, ResourceRecord, ResourceState},
};

use super::{
    commits::each,
    registry::{CheckResult, unless},
    truth::commands_of,
};
use crate::{
    scenario::event::{Event, Written},
    simulation::Simulation,
    world::volume_moves::host_of_copy,
};

fn stored(sim: &Simulation, id: &ResourceId) -> Option<ResourceRecord> {
    sim.disk.recovered_resources().into_iter().find(|record| record.id == *id)
}

/// The record and the action of an effect that reaches its handler.
fn effect<'a>(event: &Event<'a>) -> Option<(&'a ResourceRecord, ResourceAction)> {
    let Event::ResourceCalled { call, is_effect: true, .. } = event else { return None };
    Some((&call.record, call.record.pending.as_ref()?.action))
}

pub(crate) fn intent_first(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::ResourceCalled { call, is_effect: true, .. } = event else { return Ok(()) };
    sim.coverage.count();
    let (id, sent) = (&call.record.id, &call.record.pending);
    let journaled = stored(sim, id).and_then(|record| record.pending);
    unless(sent.is_none() || *sent != journaled || call.fence != sim.disk.fence(), || {
        format!("{id} gets {sent:?}, but the journal has {journaled:?}")
    })
}

pub(crate) fn one_call(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::ResourceCalled { process, call, .. } = event else { return Ok(()) };
    let last = sim.attachments.calls.get(&(*process, call.record.id.clone()));
    sim.coverage.count_if(last.is_some());
    unless(last.is_some_and(|last| last.strong_count() > 0), || {
        format!("two calls for {} overlap", call.record.id)
    })
}

pub(crate) fn created_first(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Written(written) = event else { return Ok(()) };
    for intent in &written.commit.intents {
        let kind = intent.action.kind();
        let starts = kind == CommandKind::CreateLease || kind == CommandKind::StartBootstrap;
        let record = sim.disk.record(&intent.slot).and_then(|it| it.of_attempt(intent.attempt));
        for id in record.filter(|_| starts).into_iter().flat_map(|it| it.spec.resources()) {
            sim.coverage.count();
            let known = &sim.attachments;
            let exists = known.existing.contains(&id) || known.vanished.contains(&id);
            let is_ready = stored(sim, &id)
                .is_some_and(|it| it.state == ResourceState::Ready && it.pending.is_none());
            unless(!exists || !is_ready, || format!("{} proceeds without {id}", intent.slot))?;
        }
    }
    Ok(())
}

pub(crate) fn removed_last(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let removal = effect(event).filter(|(_, action)| *action != ResourceAction::Ensure);
    let Some((ResourceRecord { id, .. }, _)) = removal else { return Ok(()) };
    sim.coverage.count();
    let mut attempts = sim.disk.records().flat_map(|record| record.attempts());
    let user = attempts.find(|one| one.may_own() && one.spec.resources().contains(id));
    user.map_or(Ok(()), |user| Err(format!("{id} is removed while {} uses it", user.slot)))
}

pub(crate) fn data_kept(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    if let Some((record, action)) = effect(event).filter(|(record, _)| record.holds_data()) {
        let is_harmless = action == ResourceAction::Ensure && record.state != ResourceState::Lost;
        sim.coverage.count_if(!is_harmless);
        return unless(!is_harmless && record.deletion.is_none(), || {
            format!("{} gets {action:?} in state {:?} without a deletion", record.id, record.state)
        });
    }
    let Event::Written(written) = event else { return Ok(()) };
    let had_deletion = |id: &ResourceId| {
        written.resources.iter().any(|before| before.id == *id && before.deletion.is_some())
    };
    let by_operator =
        written.commit.used_plan.is_some() && commands_of(sim, written).next().is_some();
    if by_operator {
        return Ok(());
    }

    // An atomic release keeps a confirmed deletion until its nodes have succeeded.
    let confirmed = written.shape.map(waiting_deletions).unwrap_or_default();
    let waiting = written.commit.shape.iter().flat_map(|row| waiting_deletions(&row.shape));
    let records = sim.disk.recovered_resources();
    let begun =
        records.iter().filter(|record| record.deletion.is_some() && !had_deletion(&record.id));
    let begun: Vec<_> = begun.map(|record| record.id.clone()).collect();
    for id in waiting.chain(begun.iter().cloned()) {
        unless(!confirmed.contains(&id), || format!("no operator confirmed the deletion of {id}"))?;
    }

    let Some(id) = begun.first() else { return Ok(()) };
    unless(!completes_release(written), || format!("{id} is deleted before its release succeeds"))
}

/// True if the commit ends the wait of the open release, and neither undoes nor replaces that release.
fn completes_release(written: &Written<'_>) -> bool {
    let Some((old, row)) = written.shape.zip(written.commit.shape.as_ref()) else { return false };
    let releases = &row.shape.origin().releases;
    releases.pending.is_none() && releases.last_number() == old.origin().releases.last_number()
}

fn waiting_deletions(shape: &ClusterShape) -> Vec<ResourceId> {
    let pending = shape.origin().releases.pending.iter();
    pending.flat_map(|pending| pending.deletions.keys().cloned()).collect()
}

pub(crate) fn no_surge_over_data(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    each(event, |slot, before, after| {
        let has_files = sim.setup().is_some_and(|setup| setup.has_files(slot));
        let was_alone = before.is_some_and(|record| record.second.is_none());
        let Some(record) = after.filter(|_| has_files && was_alone) else { return Ok(()) };
        sim.coverage.count_if(sim.disk.rollouts().any(|(group, _)| *group == slot.group));
        // Files do not follow a migration.
        let stays = record.attempts().all(|it| it.spec.provider_generation().is_none());
        let is_update =
            record.attempts().any(|it| it.revision != record.revision && it.deletion.is_none());
        unless(stays && is_update, || format!("the successor of {slot} starts without its files"))
    })
}

pub(crate) fn stays_with_files(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    each(event, |slot, before, after| {
        let has_files = sim.setup().is_some_and(|setup| setup.has_files(slot));
        let Some((old, new)) = before.zip(after).filter(|_| has_files) else { return Ok(()) };
        let has_run = sim.truth.lives.get(&old.attempt.uuid).is_some_and(|life| life.has_run);
        let Some(host) = old.spec.site().filter(|_| has_run) else { return Ok(()) };
        sim.coverage.count_if(new.attempt != old.attempt);
        let mut successors = new
            .attempts()
            .filter(|it| old.of_attempt(it.attempt).is_none() && it.deletion.is_none());
        unless(successors.any(|it| it.spec.site().is_some_and(|other| other != host)), || {
            format!("{slot} leaves its files on {host}")
        })
    })
}

pub(crate) fn all_accounted(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Settled { driver } = event else { return Ok(()) };
    let (records, controller) = (sim.disk.recovered_resources(), driver.controller());
    sim.coverage.count_if(!records.is_empty());
    unless(!controller.cluster().resources().map(AsRef::as_ref).eq(&records), || {
        "the resources in memory differ from the journal".to_owned()
    })?;
    let recorded =
        records.iter().filter(|record| !record.is_gone() && host_of_copy(record).is_none());
    let existing = &sim.attachments.existing;
    unless(!recorded.map(|record| &record.id).eq(existing), || {
        format!("{existing:?} exist, but the journal has {records:?}")
    })?;
    let left = records.iter().find(|it| controller.shape().origin().down && !it.holds_data());
    left.map_or(Ok(()), |left| Err(format!("{} is left although the run is down", left.id)))
}

pub(crate) fn writer_has_time(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Written(written) = event else { return Ok(()) };
    // The further keys of `edits` include `stop_grace`.
    let Some(setup) = sim.setup().filter(|setup| setup.edits.is_none()) else { return Ok(()) };

    for intent in &written.commit.intents {
        let Action::Command(NodeManagerCommand::CancelBootstrap { grace, .. }) = &intent.action
        else {
            continue;
        };
        let is_writer = setup.writer.as_deref() == Some(intent.slot.group.as_str());
        sim.coverage.count_if(is_writer);
        unless(is_writer && grace.get() < 60_000, || {
            format!("{} has only {grace} to stop", intent.slot)
        })?;
    }
    Ok(())
}
