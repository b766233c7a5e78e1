//! Invariants of effects, checked when one reaches a provider and when it is applied.

use reconciler_core::{
    checkpoint::StepMark,
    effect::{ActionKind, CommandKind},
    observed::{NodeRecord, NodeStage},
};

use super::{
    history::Call,
    registry::{CheckResult, unless},
};
use crate::{
    scenario::{event::Event, fleet::PARALLELISM},
    simulation::Simulation,
    world::resources::Origin,
};

/// Returns the journaled record of a call's attempt.
fn record<'a>(sim: &'a Simulation, call: &Call) -> Option<&'a NodeRecord> {
    sim.disk.record(&call.slot)?.of_attempt(call.attempt)
}

pub(crate) fn intent_first(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Entered(call) = event else { return Ok(()) };
    sim.coverage.count();
    let Some(row) = sim.disk.step(call.step) else {
        return Err(format!("step {} of {} is not in the journal", call.step, call.slot));
    };
    let mark = row.checkpoint.as_ref().map(|checkpoint| checkpoint.mark);
    let journaled = (&row.slot, row.attempt, row.command, row.key, row.fence, row.operation);
    let received = (
        &call.slot,
        call.attempt,
        ActionKind::from(call.kind),
        call.key,
        call.fence,
        call.operation,
    );
    // A superseded driver's call may still arrive. `fresh-fence` checks that case.
    let intent = [StepMark::EffectPending, StepMark::CompensationPending].map(Ok);
    let pending = intent.contains(&mark) || call.process + 1 < sim.processes.len();
    unless(!pending || journaled != received, || {
        format!(
            "step {} of {} is journaled as {mark:?}; matches the call: {}",
            call.step,
            call.slot,
            journaled == received
        )
    })
}

pub(crate) fn one_effect(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Entered(call) = event else { return Ok(()) };
    // After a clock jump, the driver may time out before the call's own deadline.
    if sim.history.jumped {
        return Ok(());
    }
    // Another observation may settle a step while its effect is still in flight.
    let open = sim.history.open.get(&call.attempt.uuid);
    sim.coverage.count_if(sim.history.in_flight(call.process).next().is_some());
    let other = sim.history.in_flight(call.process).find(|other| {
        let pending = open.is_some_and(|open| open.contains(&other.step));
        other.attempt == call.attempt && other.deadline > call.at && pending
    });
    other.map_or(Ok(()), |other| {
        Err(format!(
            "{} of {} while {} is in flight",
            call.kind.as_str(),
            call.slot,
            other.kind.as_str()
        ))
    })
}

pub(crate) fn parallelism(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Entered(call) = event else { return Ok(()) };
    let busy =
        sim.history.in_flight(call.process).filter(|other| other.deadline > call.at).count() + 1;
    sim.coverage.count_if(busy >= PARALLELISM as usize);
    unless(busy > PARALLELISM as usize, || format!("{busy} effects in flight, limit {PARALLELISM}"))
}

pub(crate) fn fresh_fence(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Entered(call) = event else { return Ok(()) };
    // A takeover can fall between the fence check and the call, but only within one instant.
    let present = sim.disk.fence();
    sim.coverage.count_if(sim.processes.iter().filter(|process| !process.dead).count() > 1);
    unless(call.fence < present && sim.taken_at < call.at, || {
        format!(
            "{} of {} is sent with fence {}, but the current one is {present}",
            call.kind.as_str(),
            call.slot,
            call.fence
        )
    })
}

pub(crate) fn inspected_before_retry(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Entered(call) = event else { return Ok(()) };
    let doubt =
        sim.history.ambiguous_since.get(&call.attempt.uuid).filter(|since| **since < call.at);
    // A superseded driver cannot know which outcomes are ambiguous to its successor.
    let stale = call.process + 1 < sim.processes.len();
    // A cleanup continues after three inspections without an answer. An attempt that was left behind
    // on its host is destroyed whatever became of its last effect.
    let attempt = &call.attempt.uuid;
    let cleans_up = matches!(call.kind, CommandKind::CancelBootstrap | CommandKind::DestroyLease)
        && (sim.history.unanswered.get(attempt).is_some_and(|tries| *tries >= 3)
            || sim.truth.lives.get(attempt).is_some_and(|life| life.was_left_behind));
    sim.coverage.count_if(!stale && sim.history.doubted.contains(attempt));
    unless(doubt.is_some() && !stale && !cleans_up, || {
        let since = doubt.copied().unwrap_or_default();
        format!("{} of {} without an inspection since {since}", call.kind.as_str(), call.slot)
    })
}

pub(crate) fn respects_backoff(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Entered(call) = event else { return Ok(()) };
    if call.kind != CommandKind::CreateLease || sim.history.jumped {
        return Ok(());
    }
    let mut until = record(sim, call).and_then(|record| record.backoff.not_before);
    // The second attempt of an update has a backoff of its own.
    if sim.disk.record(&call.slot).is_some_and(|record| record.attempt == call.attempt)
        && let Some(last) = sim.history.backoffs.get(&call.slot)
    {
        until = until.max(last.not_before);
    }
    let wall = sim.wall();
    sim.coverage.count_if(until.is_some());
    unless(until.is_some_and(|until| until > wall), || {
        format!("{} requests a lease at {wall:?}, before {until:?}", call.slot)
    })
}

pub(crate) fn attempt_once(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Entered(call) = event else { return Ok(()) };
    if call.kind != CommandKind::CreateLease || call.process + 1 < sim.processes.len() {
        return Ok(());
    }
    let highest = sim.history.ordinals.get(&call.slot).copied().unwrap_or_default();
    sim.coverage.count_if(sim.history.ordinals.contains_key(&call.slot));
    unless(sim.history.destroyed.contains(&call.attempt.uuid), || {
        format!("attempt {} of {} was destroyed before", call.attempt.ordinal, call.slot)
    })?;
    unless(call.attempt.ordinal < highest && record(sim, call).is_none(), || {
        format!("attempt {} of {} after attempt {highest}", call.attempt.ordinal, call.slot)
    })
}

pub(crate) fn own_only(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Entered(call) = event else { return Ok(()) };
    let own = sim.resources.id_of(call.attempt.uuid);
    sim.coverage.count_if(
        call.lease.is_some()
            && sim.resources.leases.values().any(|lease| lease.origin == Origin::Foreign),
    );
    unless(call.lease.as_ref().is_some_and(|lease| *lease != own), || {
        format!(
            "{} of {} targets the foreign lease {:?}",
            call.kind.as_str(),
            call.slot,
            call.lease
        )
    })
}

/// Returns the call if the event created a lease that its driver could know about.
pub(super) fn created<'a>(sim: &Simulation, event: &Event<'a>) -> Option<&'a Call> {
    let Event::Applied { call, new: true } = event else { return None };
    let resource = sim.resources.of_attempt(call.attempt.uuid)?;
    (resource.origin == Origin::Ours).then_some(*call)
}

pub(crate) fn one_lease(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Some(call) = created(sim, event) else { return Ok(()) };
    let leases = sim.resources.leases.values();
    let mine = leases.filter(|t| t.slot == call.slot && sim.truth.counts(t)).count();
    let shape = sim.disk.shape().map(|row| &row.shape);
    let group = shape.and_then(|shape| shape.group(&call.slot.group));
    // The count may have dropped to zero since the intent was written.
    let surges = group.is_some_and(|group| group.policy.update.surge(group.count.max(1)) > 0)
        || sim.history.surging.contains(&call.step);
    sim.coverage.count_if(mine > usize::from(surges));

    // It still has the slot's data.
    let earlier = record(sim, call).and_then(|record| record.second.as_ref());
    let earlier = earlier.and_then(|second| sim.resources.of_attempt(second.record.attempt.uuid));
    unless(earlier.is_some_and(|lease| lease.origin == Origin::Returned), || {
        format!("{} gets a lease beside one that has returned", call.slot)
    })?;
    unless(mine > 1 + usize::from(surges), || format!("{} has {mine} leases", call.slot))
}

pub(crate) fn within_count(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Some(call) = created(sim, event) else { return Ok(()) };
    let leases = sim.resources.leases.values();
    let of_group = leases.filter(|t| t.slot.group == call.slot.group && sim.truth.counts(t));
    // A create that was decided later, under a higher count, may have overtaken this one.
    let creates = sim.history.intents.iter().filter(|intent| {
        intent.step >= call.step
            && intent.slot.group == call.slot.group
            && intent.action.kind() == CommandKind::CreateLease
    });
    let limits = creates.filter_map(|intent| sim.history.bounds.get(&intent.step));
    let most = limits.copied().max().unwrap_or(0);
    let there = of_group.count();
    sim.coverage.count_if(there >= most as usize);
    unless(there > most as usize, || {
        format!("{} has {there} leases, limit {most}", call.slot.group)
    })
}

/// Returns true if the record accounts for a resource that exists or may exist.
pub(crate) fn owns(record: &NodeRecord) -> bool {
    record.stage.lease().is_some()
        || record.is_open()
        || matches!(record.stage, NodeStage::LeaseRequested)
}
