//! Decides when an update starts, progresses, fails and completes.

use alloc::{
    boxed::Box,
    format,
    string::{String, ToString as _},
};

use super::{budget::unproven, caution::early_crash, errors::ErrorComparison, proof};
use crate::{
    desired::{ClusterShape, GroupKind, OnFailure, RunNodeGroupSpec},
    fold::RolloutChange,
    hold::HoldCode,
    id::GroupId,
    observed::{ClusterState, Failing, GroupState, Hooked, Prior, RollbackUnavailable, Rollout},
    placement::Placer,
    reconcile::node::decision::GroupContext,
    redact::Redacted,
    saga::{Decision, HoldMark, of_wave},
    time::Timestamp,
};

/// Decides the next change to the update of `group`, without deciding its slots.
#[doc(hidden)]
pub fn next_update_change(
    observed: &ClusterState,
    desired: &ClusterShape,
    group: &GroupId,
    now: Timestamp,
) -> Option<RolloutChange> {
    decide(&GroupContext::of(&Placer::new(observed, desired), group, now), now)
}

/// Decides the next change to a group's update.
pub(crate) fn decide(group: &GroupContext<'_>, now: Timestamp) -> Option<RolloutChange> {
    let known = group.observed.rollout(&group.name);
    let (state, wanted) = (group.observed.group(&group.name), group.desired);
    let end = known.map(|_| RolloutChange::End);
    let Some((state, wanted)) = state.zip(wanted.filter(|it| it.count > 0 && !group.is_scheduled))
    else {
        return end;
    };
    let (target, patience) = (wanted.revision, wanted.policy.update.progress_deadline);
    let (outdated, _) = state.outdated(target);
    let Some(known) = known.filter(|known| known.target == target) else {
        if outdated == 0 && (known.is_none() || state.seconds() == 0) {
            return end;
        }
        let before = known.map(|known| served_before(known, state, group));
        let reverts = before.iter().flatten().any(|prior| prior.revision == target);
        // A superseded update never finished, so the rollback target stays the same.
        let prior = before.unwrap_or_else(|| state.serving_beside(target));
        let prior = prior.filter(|prior| prior.revision != target).map(Box::new);
        return Some(RolloutChange::Begin { target, prior, reverts, patience });
    };
    if let Some(prior) = new_rollback_target(known, state) {
        return Some(RolloutChange::Served(Box::new(prior)));
    }
    if group.caution.has_too_many_errors()
        && let Some(errors) = ErrorComparison::of(group.observed, group.shape, &group.name)
    {
        return failed(group.observed, known, state, wanted, Some(errors.to_string()), now);
    }
    let ready = state.proven_at(target);
    // A slot whose name an orphan has waits for an operator, and does not delay the update.
    let reached = ready.saturating_add(state.occupied());
    // The update marks the revision as new, so it must last while dependencies block that revision.
    let through = reached >= serving(wanted) && !group.dependency_status.blocks_new_revision();
    let observed_until = group.caution.observed_until(now);
    let is_proven = || {
        !group.caution.is_in_trial()
            && is_proven(group.observed, known, state, wanted, observed_until)
    };
    if outdated == 0 && state.seconds() == 0 && through && is_proven() {
        return Some(RolloutChange::End);
    }
    if ready > known.done {
        return Some(RolloutChange::Progress { done: ready, patience });
    }
    // A canary is paused so that it can be watched.
    let has_canary = group.shape.settings(&group.name).is_some_and(|it| it.canary.is_some());
    let crash = early_crash(group.observed, group.shape, &group.name, group.caution);
    failed(group.observed, known, state, wanted, crash.filter(|_| !known.paused || has_canary), now)
}

/// The revision that served before `known`. For a rollback, that is its own target.
fn served_before(known: &Rollout, state: &GroupState, group: &GroupContext<'_>) -> Option<Prior> {
    if !known.reverts {
        return known.prior.clone();
    }
    if let Some(record) = state.records().find(|record| record.revision == known.target) {
        return Some(Prior::of(record));
    }
    // A fix may supersede the rollback before that has restored any node.
    let kept = group.shape.origin().releases.kept_of(&group.name, known.target)?;
    Some(Prior {
        revision: kept.revision,
        spec: kept.spec.clone(),
        probes: kept.policy.probes.clone(),
        hooks: kept.policy.hooks.clone(),
    })
}

/// A rollback target for an update that has none, if another revision now has a ready node. The
/// counts avoid a walk over the slots in every pass.
fn new_rollback_target(known: &Rollout, state: &GroupState) -> Option<Prior> {
    let lacks = known.rollback_target(known.target) == Err(RollbackUnavailable::NothingServed);
    if !lacks || state.ready() == state.ready_at(known.target) {
        return None;
    }
    state.serving_beside(known.target)
}

/// True if the rollback target is no longer needed: the last nodes passed observation and, in a
/// stopped group, at least one node was ready. A rollback needs no such proof.
fn is_proven(
    observed: &ClusterState,
    known: &Rollout,
    state: &GroupState,
    wanted: &RunNodeGroupSpec,
    now: Timestamp,
) -> bool {
    let untried =
        wanted.count_on() == 0 && known.done == 0 && known.rollback_target(known.target).is_ok();
    wanted.policy.kind == GroupKind::Job
        || known.reverts
        || (!untried && unproven(observed, state, wanted, now) == 0)
}

/// The number of nodes that should be ready, which excludes jobs and stopped nodes.
fn serving(wanted: &RunNodeGroupSpec) -> u32 {
    match wanted.policy.kind {
        GroupKind::Job => 0,
        GroupKind::Service => wanted.count.saturating_sub(wanted.power.off_count(wanted.count)),
    }
}

/// `symptom` describes a crash of a new node, or its errors.
fn failed(
    observed: &ClusterState,
    known: &Rollout,
    state: &GroupState,
    wanted: &RunNodeGroupSpec,
    symptom: Option<String>,
    now: Timestamp,
) -> Option<RolloutChange> {
    let judged = known.deadline.is_some() || known.respite.left.is_some() || symptom.is_some();
    // A job only follows its retry policy: a rollback would rerun the old job unasked.
    let retried = wanted.policy.kind == GroupKind::Job && !known.reverts;
    if !judged || retried || state.hold().is_some() {
        return None;
    }
    let late = known.deadline.is_some_and(|deadline| deadline <= now);
    let failing = known.failing.as_ref().filter(|_| late || should_roll_back(known, state));
    let why = if let Some(Failing { slot, why }) = failing {
        format!("{slot}: {why}")
    } else if let Some(symptom) = symptom
        && should_roll_back(known, state)
    {
        symptom
    } else if state.stuck(known.target) > 0 {
        String::from("a node of the new revision is held")
    } else if late && state.liveness_pending_at(known.target) > 0 {
        String::from("a node of the new revision did not pass its liveness probe in time")
    } else if late && let Some(node) = proof::of_update(observed, state, wanted).next() {
        format!("{} was not seen healthy at the end of its observation", node.slot)
    } else if late {
        String::from("no further node of the new revision became ready in time")
    } else {
        return None;
    };
    let progress = format!(
        "{why}{}; {} of {} new nodes are ready",
        crate::redact::end_of_quote(&why),
        state.ready_at(known.target),
        wanted.count
    );
    let fail = |code, end: &str| {
        let text = Redacted::new(&format!("the update has failed: {progress}; {end}"));
        Some(RolloutChange::Fail { code, text })
    };
    let hold = |end| fail(HoldCode::UpdateStalled, end);
    match (wanted.policy.update.on_failure, known.rollback_target(known.target)) {
        (OnFailure::Hold, _) => {
            hold("the group is held until you release it or change its configuration")
        }
        (OnFailure::Rollback, Err(RollbackUnavailable::GoesBack)) => fail(
            HoldCode::RestoredHealthFailed,
            "it was already a rollback, so it is not rolled back again",
        ),
        (OnFailure::Rollback, Err(RollbackUnavailable::NothingServed)) => {
            hold("no earlier revision was ready, so there is nothing to roll back to")
        }
        (OnFailure::Rollback, Ok(prior)) => {
            if let Some(Hooked { slot, point }) = &known.hooked {
                let end = format!(
                    "the {} hook of {slot} has run and cannot be undone; release the group to \
                     continue, or apply a fixed configuration",
                    point.as_str()
                );
                return fail(HoldCode::IrreversibleHook, &end);
            }
            let text = format!("the update has failed: {progress}");
            let to = Box::new(prior.clone());
            Some(RolloutChange::Revert { to, text: Redacted::new(&text) })
        }
    }
}

/// True if the recorded failure should trigger a rollback now. An unknown outcome on another node
/// of the new revision is resolved first.
fn should_roll_back(known: &Rollout, state: &GroupState) -> bool {
    let attempts = state.records().flat_map(|record| record.attempts());
    let ambiguous = attempts.filter(|one| one.revision == known.target && one.ambiguity.is_some());
    let holds = ambiguous.map(|_| Decision::Hold(HoldMark::AmbiguousEffect));
    of_wave(holds.chain([Decision::CompensateEarlier])).is_some_and(Decision::turns_back)
}
