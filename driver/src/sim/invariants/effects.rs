//! Invariants of effects, checked when one reaches a provider and when it is applied.

use reconciler_core::{
    checkpoint::StepMark,
    effect::{ActionKind, CommandKind},
    observed::{NodeRecord, NodeStage},
};

use super::history::Call;
use crate::sim::{
    scenario::{event::Event, fleet::PARALLELISM},
    simulation::Scene,
    world::resources::{Origin, lease_id},
};

type Verdict = Result<(), String>;

fn unless(broken: bool, why: impl FnOnce() -> String) -> Verdict {
    if broken { Err(why()) } else { Ok(()) }
}

/// Returns the journaled record of a call's attempt.
fn record<'a>(scene: &'a Scene, call: &Call) -> Option<&'a NodeRecord> {
    scene.disk.record(&call.slot)?.of_attempt(call.attempt)
}

pub(crate) fn intent_first(scene: &Scene, event: &Event<'_>) -> Verdict {
    let Event::Entered(call) = event else { return Ok(()) };
    let Some(row) = scene.disk.step(call.step) else {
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
    let pending = intent.contains(&mark) || call.life + 1 < scene.lives.len();
    unless(!pending || journaled != received, || {
        format!(
            "step {} of {} is journaled as {mark:?}; matches the call: {}",
            call.step,
            call.slot,
            journaled == received
        )
    })
}

pub(crate) fn one_effect(scene: &Scene, event: &Event<'_>) -> Verdict {
    let Event::Entered(call) = event else { return Ok(()) };
    // After a clock jump, the driver may time out before the call's own deadline.
    if scene.book.jumped {
        return Ok(());
    }
    // Another observation may settle a step while its effect is still in flight.
    let open = scene.book.open.get(&call.attempt.uuid);
    let other = scene.book.under_way(call.life).find(|other| {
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

pub(crate) fn parallelism(scene: &Scene, event: &Event<'_>) -> Verdict {
    let Event::Entered(call) = event else { return Ok(()) };
    let busy = scene.book.under_way(call.life).filter(|other| other.deadline > call.at).count() + 1;
    unless(busy > PARALLELISM as usize, || format!("{busy} effects in flight, limit {PARALLELISM}"))
}

pub(crate) fn fresh_fence(scene: &Scene, event: &Event<'_>) -> Verdict {
    let Event::Entered(call) = event else { return Ok(()) };
    // A takeover can fall between the fence check and the call, but only within one instant.
    let present = scene.disk.fence();
    unless(call.fence < present && scene.taken_at < call.at, || {
        format!(
            "{} of {} is sent with fence {}, but the current one is {present}",
            call.kind.as_str(),
            call.slot,
            call.fence
        )
    })
}

pub(crate) fn inspected_before_retry(scene: &Scene, event: &Event<'_>) -> Verdict {
    let Event::Entered(call) = event else { return Ok(()) };
    let doubt = scene.book.doubts.get(&call.attempt.uuid).filter(|since| **since < call.at);
    // A superseded driver cannot know which outcomes are ambiguous to its successor.
    let stale = call.life + 1 < scene.lives.len();
    // A cleanup continues after three inspections without an answer.
    let cleans_up = matches!(call.kind, CommandKind::CancelBootstrap | CommandKind::DestroyLease)
        && scene.book.unanswered.get(&call.attempt.uuid).is_some_and(|tries| *tries >= 3);
    unless(doubt.is_some() && !stale && !cleans_up, || {
        let since = doubt.copied().unwrap_or_default();
        format!("{} of {} without an inspection since {since}", call.kind.as_str(), call.slot)
    })
}

pub(crate) fn respects_backoff(scene: &Scene, event: &Event<'_>) -> Verdict {
    let Event::Entered(call) = event else { return Ok(()) };
    if call.kind != CommandKind::CreateLease || scene.book.jumped {
        return Ok(());
    }
    let until = record(scene, call).and_then(|record| record.backoff.not_before);
    let wall = scene.wall();
    unless(until.is_some_and(|until| until > wall), || {
        format!("{} requests a lease at {wall:?}, before {until:?}", call.slot)
    })
}

pub(crate) fn attempt_once(scene: &Scene, event: &Event<'_>) -> Verdict {
    let Event::Entered(call) = event else { return Ok(()) };
    if call.kind != CommandKind::CreateLease || call.life + 1 < scene.lives.len() {
        return Ok(());
    }
    let highest = scene.book.ordinals.get(&call.slot).copied().unwrap_or_default();
    unless(scene.book.destroyed.contains(&call.attempt.uuid), || {
        format!("attempt {} of {} was destroyed before", call.attempt.ordinal, call.slot)
    })?;
    unless(call.attempt.ordinal < highest && record(scene, call).is_none(), || {
        format!("attempt {} of {} after attempt {highest}", call.attempt.ordinal, call.slot)
    })
}

pub(crate) fn own_only(_scene: &Scene, event: &Event<'_>) -> Verdict {
    let Event::Entered(call) = event else { return Ok(()) };
    let own = lease_id(call.attempt.uuid);
    unless(call.lease.as_ref().is_some_and(|lease| *lease != own), || {
        format!("{} of {} targets the foreign lease {:?}", call.kind.as_str(), call.slot, call.lease)
    })
}

/// Returns the call if the event created a lease that its driver could know about.
fn created<'a>(scene: &Scene, event: &Event<'a>) -> Option<&'a Call> {
    let Event::Applied { call, new: true } = event else { return None };
    let thing = scene.land.things.get(&lease_id(call.attempt.uuid))?;
    (thing.origin == Origin::Ours).then_some(*call)
}

pub(crate) fn one_lease(scene: &Scene, event: &Event<'_>) -> Verdict {
    let Some(call) = created(scene, event) else { return Ok(()) };
    let things = scene.land.things.values();
    let mine = things.filter(|t| t.slot == call.slot && t.origin == Origin::Ours).count();
    let shape = scene.disk.shape().map(|row| &row.shape);
    let group = shape.and_then(|shape| shape.group(&call.slot.group));
    // The count may have dropped to zero since the intent was written.
    let surges = group.is_some_and(|group| group.policy.update.surge(group.count.max(1)) > 0);
    unless(mine > 1 + usize::from(surges), || format!("{} has {mine} leases", call.slot))
}

pub(crate) fn within_count(scene: &Scene, event: &Event<'_>) -> Verdict {
    let Some(call) = created(scene, event) else { return Ok(()) };
    let things = scene.land.things.values();
    let of_group = things.filter(|t| t.slot.group == call.slot.group && t.origin == Origin::Ours);
    // The count may have changed since the intent was written, so allow the larger limit.
    let then = scene.book.bounds.get(&call.step).copied().unwrap_or(0);
    let shape = scene.disk.shape().map(|row| &row.shape);
    let group = shape.and_then(|shape| shape.group(&call.slot.group));
    let now = group.map_or(0, |g| g.count + g.policy.update.surge(g.count));
    let (there, most) = (of_group.count(), then.max(now));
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
