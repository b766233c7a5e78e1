//! Invariants of journal commits: the changes that one commit may make to the records.

use checkpoint::model::record::RecordWrite;
use reconciler_core::{
    desired::{ClusterShape, GateCondition, GroupKind},
    effect::{ActionKind, CommandKind},
    id::{AttemptId, GroupId, LogicalNodeId},
    observed::{NodeRecord, NodeStage},
};

use super::registry::{CheckResult, unless};
use super::schedules::is_over_its_time_limit;
use crate::{
    scenario::event::{Event, Written},
    simulation::Simulation,
    world::data_tasks::stored_record,
};

/// Calls `check` with the slot, the old record and the new record of each write in a commit.
pub(super) fn each(
    event: &Event<'_>,
    mut check: impl FnMut(&LogicalNodeId, Option<&NodeRecord>, Option<&NodeRecord>) -> CheckResult,
) -> CheckResult {
    let Event::Written(written) = event else { return Ok(()) };
    written.commit.records.iter().try_for_each(|write| {
        let (slot, after) = match write {
            RecordWrite::Put(record) => (&record.slot, Some(record.as_ref())),
            RecordWrite::Remove(slot) => (slot, None),
        };
        let before = written.before.get(slot).and_then(Option::as_deref);
        check(slot, before, after)
    })
}

fn attempts(record: Option<&NodeRecord>) -> impl Iterator<Item = &NodeRecord> {
    record.into_iter().flat_map(NodeRecord::attempts)
}

/// True if an operator has forgotten the host of `record`, and the list of expelled hosts keeps track of it.
fn is_expelled(sim: &Simulation, record: &NodeRecord) -> bool {
    let attempt = record.attempt.uuid;
    if !sim.truth.lives.get(&attempt).is_some_and(|life| life.was_forgotten) {
        return false;
    }

    stored_record(sim).expelled.hosts.iter().any(|host| host.given_up.contains(&attempt))
}

pub(crate) fn lease_kept(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    each(event, |slot, before, after| {
        let kept = |id: &str| {
            let left = after.into_iter().flat_map(NodeRecord::left_behind);
            attempts(after)
                .chain(left)
                .any(|r| r.stage.lease().is_some_and(|l| l.id.as_str() == id))
        };
        let left = before.into_iter().flat_map(NodeRecord::left_behind);
        let lost = attempts(before).chain(left).find_map(|record| {
            let lease = record.stage.lease()?.id.as_str();
            let proven = sim.history.lacked.contains(&record.attempt.uuid);
            let there =
                sim.resources.leases.get(lease).is_some_and(|resource| !sim.hides(resource));
            // A completed trial still names the machine that it has passed on.
            let is_passed_on =
                record.is_released() && sim.resources.id_of(record.attempt.uuid) != lease;
            sim.coverage.count_if(there && !is_passed_on && !proven);
            (there && !is_passed_on && !proven && !kept(lease) && !is_expelled(sim, record))
                .then_some(lease)
        });
        lost.map_or(Ok(()), |lease| {
            Err(format!("{slot} lost track of {lease}, which still exists"))
        })
    })
}

pub(crate) fn loss_proven(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    if sim.history.jumped {
        return Ok(());
    }
    let failed = |record: &NodeRecord| matches!(record.stage, NodeStage::Failed { .. });
    each(event, |slot, before, after| {
        let new = attempts(after).find(|one| {
            let was = before.and_then(|record| record.of_attempt(one.attempt));
            sim.coverage.count_if(failed(one) && !was.is_some_and(failed));
            failed(one)
                && !was.is_some_and(failed)
                && !sim.history.causes.contains(&one.attempt.uuid)
                && !is_over_its_time_limit(sim, one)
                && !one.spec.shape.image.as_ref().is_some_and(|it| sim.truth.refused.contains(it))
        });
        new.map_or(Ok(()), |one| Err(format!("{slot} failed without a cause: {:?}", one.stage)))
    })
}

pub(crate) fn backoff_kept(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    if sim.history.jumped {
        return Ok(());
    }
    let wall = sim.wall();
    each(event, |slot, before, after| {
        let (Some(before), Some(after)) = (before, after) else { return Ok(()) };
        // A promoted candidate has a backoff of its own.
        let (was, is) =
            (&before.of_attempt(after.attempt).unwrap_or(before).backoff, &after.backoff);
        let Some(due) = was.not_before.filter(|due| *due > wall) else { return Ok(()) };
        sim.coverage.count_if(is.failures >= was.failures);
        let nearer = is.not_before.is_none_or(|now| now < due);
        unless(nearer && is.failures >= was.failures, || {
            format!("the backoff of {slot} moved from {due:?} to {:?}", is.not_before)
        })
    })
}

pub(crate) fn deletion_final(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    each(event, |slot, before, after| {
        let back = attempts(after).find(|one| {
            let was = before.and_then(|record| record.of_attempt(one.attempt));
            let going = was.is_some_and(|was| was.deletion.is_some());
            sim.coverage.count_if(going);
            going && one.deletion.is_none() && !one.is_destroyed()
        });
        back.map_or(Ok(()), |one| {
            Err(format!("the deletion of {slot} #{} was cancelled", one.attempt.ordinal))
        })
    })
}

pub(crate) fn identity_new(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    each(event, |slot, before, after| {
        sim.coverage.count_if(before.is_none() && !sim.history.retired.is_empty());
        let back = attempts(after).find(|one| sim.history.retired.contains(&one.attempt.uuid));
        back.map_or(Ok(()), |one| {
            let AttemptId { ordinal, uuid } = one.attempt;
            Err(format!("{slot} #{ordinal} reuses {uuid} from a removed record"))
        })
    })
}

pub(crate) fn one_open_step(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Written(written) = event else { return Ok(()) };
    written.commit.intents.iter().try_for_each(|intent| {
        let open = sim.history.open.get(&intent.attempt.uuid);
        sim.coverage.count_if(open.is_some());
        let settled =
            |step| written.commit.steps.iter().any(|s| s.step == step && s.finished_at.is_some());
        let other = open.into_iter().flatten().find(|step| !settled(**step));
        other.map_or(Ok(()), |other| {
            Err(format!("{} gets step {} while {other} is open", intent.slot, intent.step))
        })
    })
}

pub(crate) fn backed(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    each(event, |slot, _, after| {
        sim.coverage.count_if(attempts(after).any(|one| one.pending.is_some()));
        let bare = attempts(after)
            .filter_map(|one| one.pending.as_ref())
            .find(|pending| sim.disk.step(pending.step).is_none());
        bare.map_or(Ok(()), |p| {
            Err(format!("{slot} waits for step {}, which is not in the journal", p.step))
        })
    })
}

pub(crate) fn gates_shut(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Written(written) = event else { return Ok(()) };
    let Some(row) = sim.disk.shape() else { return Ok(()) };
    let gated =
        |kind: ActionKind| kind == CommandKind::CreateLease || kind == CommandKind::StartBootstrap;
    let intents = written.commit.intents.iter().filter(|intent| gated(intent.action.kind()));
    for intent in intents {
        let Some(group) = row.shape.group(&intent.slot.group) else { continue };
        for (on, condition) in &group.policy.after {
            let is_left_behind = || {
                let runs_old_code = row.shape.schedule(&group.group).is_some()
                    && sim
                        .disk
                        .record(&intent.slot)
                        .is_some_and(|node| node.revision != group.revision);
                let both = written.all.iter().chain(sim.disk.records());
                both.filter(|it| it.slot.group == *on).any(|it| it.hold.is_some())
                    && (runs_old_code
                        || super::releases::went_back_without(sim, &group.group, on)
                        || super::releases::was_undone_without(sim, &group.group, on))
            };
            if *condition == GateCondition::Completed
                && (is_repaired(sim, &intent.slot) || is_left_behind())
            {
                continue;
            }
            let (have, want) = opened(sim, written, &row.shape, on, *condition);
            sim.coverage.count_if(want > 0);
            unless(have < want, || {
                format!(
                    "{} proceeds although {on} has {have} of {want} {}",
                    intent.slot,
                    condition.as_str()
                )
            })?;
        }
    }
    Ok(())
}

pub(crate) fn restarts_in_order(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Written(written) = event else { return Ok(()) };
    let Some(row) = sim.disk.shape() else { return Ok(()) };
    let is_behind = |record: &NodeRecord| {
        let wanted =
            row.shape.wanted(&record.slot).filter(|spec| !spec.power.is_off(record.slot.index));
        record.is_ready()
            && wanted.is_some_and(|spec| record.round < spec.power.round(record.slot.index))
    };
    let stops = written
        .commit
        .intents
        .iter()
        .filter(|intent| intent.action.kind() == CommandKind::CancelBootstrap);
    for intent in stops {
        let record =
            sim.disk.record(&intent.slot).filter(|record| record.attempt == intent.attempt);
        let Some(record) = record.filter(|record| is_behind(record)) else { continue };
        for on in row
            .shape
            .group(&record.slot.group)
            .into_iter()
            .flat_map(|group| group.policy.after.keys())
        {
            let nodes = || sim.disk.records().filter(|other| other.slot.group == *on);
            let may_be_stuck = sim.disk.holds().any(|(group, _)| group == on)
                || sim.disk.rollouts().any(|(group, _)| group == on)
                || nodes().flat_map(|other| other.attempts()).any(|one| one.hold.is_some());
            sim.coverage.count_if(!may_be_stuck);
            unless(!may_be_stuck && nodes().any(|other| is_behind(other)), || {
                format!("{} restarts before its dependency {on} has", intent.slot)
            })?;
        }
    }
    Ok(())
}

/// Returns true for a service slot whose node failed or was lost. Its repair does not wait for a
/// job again.
fn is_repaired(sim: &Simulation, slot: &LogicalNodeId) -> bool {
    let records = sim.disk.records().filter(|record| record.slot == *slot);
    let mut attempts = records.flat_map(|record| record.attempts());
    attempts.any(|one| one.policy.kind == GroupKind::Service && one.backoff.failures > 0)
}

/// Returns how many nodes of a group met a gate's condition before or after a commit, and how many
/// must.
fn opened(
    sim: &Simulation,
    written: &Written<'_>,
    shape: &ClusterShape,
    on: &GroupId,
    condition: GateCondition,
) -> (u32, u32) {
    let want = shape.group(on).map_or(0, |group| group.count);
    let meets = |record: &NodeRecord| match condition {
        GateCondition::Started => record.is_started(),
        GateCondition::Ready => record.is_ready(),
        GateCondition::Completed => record.is_completed(),
    };
    // A node can meet the condition and begin to go in one pass, which decides all slots at once.
    let there = |record: &NodeRecord| {
        let old = written.before.get(&record.slot).and_then(Option::as_deref);
        let begins_to_go = record.deletion.is_some() && old.is_some_and(|it| it.deletion.is_none());
        meets(record)
            || (begins_to_go && {
                let mut as_decided = record.clone();
                as_decided.deletion = None;
                meets(&as_decided)
            })
    };
    let before = written.all.iter().map(AsRef::as_ref);
    let after = sim.disk.records().map(AsRef::as_ref);
    let slots: std::collections::BTreeSet<&LogicalNodeId> = before
        .chain(after)
        .filter(|record| record.slot.group == *on && there(record))
        .map(|record| &record.slot)
        .collect();
    (u32::try_from(slots.len()).unwrap_or(u32::MAX), want)
}

pub(crate) fn numbers_rise(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Written(written) = event else { return Ok(()) };
    sim.coverage.count_if(written.process > 0);
    let present = sim.disk.fence();
    unless(written.mine < present, || {
        format!("driver {} writes with fence {} after {present}", written.process, written.mine)
    })?;
    let (pass, _, step) = written.numbers;
    let old = written.commit.pass.as_ref().is_some_and(|row| row.pass <= pass);
    unless(old, || format!("the pass number did not increase after {pass}"))?;
    let old = written.commit.intents.iter().any(|intent| intent.step <= step);
    unless(old, || format!("the step number did not increase after {step}"))
}
