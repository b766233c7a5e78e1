//! When an update begins, comes on, has failed, and is over (R175, C10, D4).

use alloc::{boxed::Box, format, string::String};

use super::budget::young;
use crate::{
    desired::{GroupKind, OnFailure, RunNodeGroupSpec},
    fold::RolloutChange,
    hold::HoldCode,
    observed::{Failing, GroupState, Hooked, Prior, RollbackUnavailable, Rollout},
    reconcile::node::decision::GroupContext,
    redact::Redacted,
    saga::{Decision, HoldMark, of_wave},
    time::Timestamp,
};

/// Decides what becomes of one group's update.
pub(crate) fn decide(group: &GroupContext<'_>, now: Timestamp) -> Option<RolloutChange> {
    let known = group.observed.rollout(&group.name);
    let (state, wanted) = (group.observed.group(&group.name), group.desired);
    let over = known.map(|_| RolloutChange::End);
    let Some((state, wanted)) = state.zip(wanted.filter(|wanted| wanted.count > 0)) else {
        return over;
    };
    let (target, patience) = (wanted.revision, wanted.policy.update.progress_deadline);
    let (outdated, _) = state.outdated(target);
    let Some(known) = known.filter(|known| known.target == target) else {
        if outdated == 0 && (known.is_none() || state.seconds() == 0) {
            return over;
        }
        let before = known.map(|known| served_before(known, state));
        let reverts = before.iter().flatten().any(|prior| prior.revision == target);
        // What a newer shape finds half done never served: the prior revision stays what it was.
        let prior = before.unwrap_or_else(|| state.serving_beside(target));
        let prior = prior.filter(|prior| prior.revision != target).map(Box::new);
        return Some(RolloutChange::Begin { target, prior, reverts, patience });
    };
    if let Some(prior) = came_to_serve(known, state) {
        return Some(RolloutChange::Served(Box::new(prior)));
    }
    let ready = state.proven_at(target);
    // A slot whose name is taken waits for a person, and not for the update.
    let reached = ready.saturating_add(state.occupied());
    // The update is what tells the gates that its revision is new, so it lasts while they bar that.
    let through = reached >= serving(wanted) && !group.passage.bars_new();
    if outdated == 0 && state.seconds() == 0 && through && is_judged(known, state, wanted, now) {
        return Some(RolloutChange::End);
    }
    if ready > known.done {
        return Some(RolloutChange::Progress { done: ready, patience });
    }
    failed(known, state, wanted, now)
}

/// What served before `known`; for a way back, that is where it leads.
fn served_before(known: &Rollout, state: &GroupState) -> Option<Prior> {
    if !known.reverts {
        return known.prior.clone();
    }
    state.records().find(|record| record.revision == known.target).map(|record| Prior::of(record))
}

/// What serves beside an update that has no way back. The counts spare each pass a walk over the slots.
fn came_to_serve(known: &Rollout, state: &GroupState) -> Option<Prior> {
    let lacks = known.way_back(known.target) == Err(RollbackUnavailable::NothingServed);
    if !lacks || state.ready() == state.ready_at(known.target) {
        return None;
    }
    state.serving_beside(known.target)
}

/// True if the way back may be forgotten: the last nodes were observed like all others, and in a group that is off
/// some node had come up (R172). What is gone back to has served before.
fn is_judged(
    known: &Rollout,
    state: &GroupState,
    wanted: &RunNodeGroupSpec,
    now: Timestamp,
) -> bool {
    let untried = wanted.count_on() == 0 && known.done == 0 && known.way_back(known.target).is_ok();
    wanted.policy.kind == GroupKind::Job
        || known.reverts
        || (!untried && young(state, wanted, now) == 0)
}

/// How many nodes of a group are to serve: those of a job never do, nor those that are declared off.
fn serving(wanted: &RunNodeGroupSpec) -> u32 {
    match wanted.policy.kind {
        GroupKind::Job => 0,
        GroupKind::Service => wanted.count.saturating_sub(wanted.power.off_count(wanted.count)),
    }
}

fn failed(
    known: &Rollout,
    state: &GroupState,
    wanted: &RunNodeGroupSpec,
    now: Timestamp,
) -> Option<RolloutChange> {
    let judged = known.deadline.is_some() || known.respite.left.is_some();
    // A job fails under its retry policy alone: going back would run the old one again, which nobody asked for.
    let retried = wanted.policy.kind == GroupKind::Job && !known.reverts;
    if !judged || retried || state.hold().is_some() {
        return None;
    }
    let late = known.deadline.is_some_and(|deadline| deadline <= now);
    let failing = known.failing.as_ref().filter(|_| late || turns_back(known, state));
    let why = if let Some(Failing { slot, why }) = failing {
        format!("{slot}: {why}")
    } else if state.stuck(known.target) > 0 {
        String::from("a node of the new revision is held")
    } else if late && state.on_trial_at(known.target) > 0 {
        String::from("a node of the new revision did not pass its liveness probe in time")
    } else if late {
        String::from("no further node of the new revision became ready in time")
    } else {
        return None;
    };
    let short = known.target.short();
    let progress = format!("{why}; {} of {} are ready", state.ready_at(known.target), wanted.count);
    let fail = |code, end: &str| {
        let text = Redacted::new(&format!("the update to {short} has failed: {progress}; {end}"));
        Some(RolloutChange::Fail { code, text })
    };
    let hold = |end| fail(HoldCode::UpdateStalled, end);
    match (wanted.policy.update.on_failure, known.way_back(known.target)) {
        (OnFailure::Hold, _) => hold("it stays as it is until it is released or changed"),
        (OnFailure::Rollback, Err(RollbackUnavailable::GoesBack)) => {
            fail(HoldCode::RestoredHealthFailed, "it was itself a way back, so it is not reverted")
        }
        (OnFailure::Rollback, Err(RollbackUnavailable::NothingServed)) => {
            hold("nothing served before, so there is no way back")
        }
        (OnFailure::Rollback, Ok(prior)) => {
            if let Some(Hooked { slot, point }) = &known.hooked {
                let end = format!(
                    "the {} hook of {slot} has run, and what it did cannot be taken back; release \
                     the group to go on, or update it to what should be",
                    point.as_str()
                );
                return fail(HoldCode::IrreversibleHook, &end);
            }
            let text = format!(
                "the update to {short} has failed: {progress}; back to {}",
                prior.revision.short()
            );
            let to = Box::new(prior.clone());
            Some(RolloutChange::Revert { to, text: Redacted::new(&text) })
        }
    }
}

/// True if the failure that was noted is what counts among all that the wave came to: a doubt of another node of the
/// new revision comes first, and is looked into before anything is taken back (R129).
fn turns_back(known: &Rollout, state: &GroupState) -> bool {
    let attempts = state.records().flat_map(|record| record.attempts());
    let doubted = attempts.filter(|one| one.revision == known.target && one.ambiguity.is_some());
    let doubts = doubted.map(|_| Decision::Hold(HoldMark::AmbiguousEffect));
    of_wave(doubts.chain([Decision::CompensateEarlier])).is_some_and(Decision::turns_back)
}
