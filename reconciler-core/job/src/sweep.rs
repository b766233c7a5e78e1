//! The rules for the trials of one job together: their slots, their turns, and a failure that they share.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    format,
    vec::Vec,
};

use super::{JobChange, JobDecision, Trial, chores::has_work};
use crate::{
    desired::{ClusterShape, GroupKind, RunNodeGroupSpec},
    id::GroupId,
    observed::{ClusterState, GroupState, NodeRecord, NodeStage},
    redact::Redacted,
    time::Timestamp,
};

/// `target`, in which the trials of `name` keep the slots that they had in `before`, and new ones follow.
pub(super) fn arranged(
    target: &ClusterShape,
    live: &ClusterShape,
    name: &GroupId,
    before: &[Trial],
) -> ClusterShape {
    let declared = || target.trials(name).iter().filter(|trial| !trial.is_dropped);
    let wanted: BTreeSet<_> = declared().map(|trial| &trial.values).collect();
    let known: BTreeSet<_> = before.iter().map(|trial| &trial.values).collect();
    let kept =
        before.iter().map(|old| Trial { is_dropped: !wanted.contains(&old.values), ..old.clone() });
    let trials: Vec<_> =
        kept.chain(declared().filter(|new| !known.contains(&new.values)).cloned()).collect();
    let count = u32::try_from(trials.len()).unwrap_or(u32::MAX);
    let shape = target.with_slots(name, |group| {
        if group.count > 0 {
            group.count = count;
        }
        for (index, trial) in (0..count).zip(&trials) {
            let old = live.trials(name).get(index as usize);
            let was_stopped = old.is_some_and(|old| !old.is_dropped && old.values == trial.values)
                && group.power.is_off(index);
            if !group.power.is_all_off() {
                group.power =
                    group.power.switched_slot(index, trial.is_dropped || was_stopped, count);
            }
        }
    });
    let mut settings = target.settings(name).cloned().unwrap_or_default();
    settings.trials = trials;
    shape.with_settings(name, settings)
}

pub(super) fn decide(
    observed: &ClusterState,
    desired: &ClusterShape,
    wanted: &RunNodeGroupSpec,
) -> Vec<JobDecision> {
    let name = &wanted.group;
    let Some(group) = observed.group(name) else { return Vec::new() };
    if wanted.policy.kind != GroupKind::Job {
        return Vec::new();
    }
    let mut decisions = turns(group, desired);
    for trial in
        group.records().filter(|trial| trial.has_machine() && trial.resumes() && trial.is_live())
    {
        // If its values return, it resumes from the fetched state.
        let is_dropped = desired.trial(&trial.slot).is_some_and(|own| own.is_dropped);
        if is_dropped
            && !trial.is_completed()
            && !trial.has_commands()
            && trial.revision == wanted.revision
        {
            decisions.push(JobDecision::new(trial, JobChange::Abandon));
        }
    }
    let is_rented = observed.prices().providers.contains_key(&wanted.spec.provider);
    if (is_rented || !desired.trials(name).is_empty()) && desired.schedule(name).is_none() {
        decisions.extend(holds(group, desired, wanted));
    }
    decisions
}

/// A trial whose machine was stopped has given up its turn, and gets the next free one.
fn turns(group: &GroupState, desired: &ClusterShape) -> Vec<JobDecision> {
    let mut taken =
        group.records().filter(|trial| trial.may_own() && !trial.is_machine_stopped()).count();
    let mut decisions = Vec::new();
    for trial in group.records().filter(|trial| trial.is_machine_stopped()) {
        let Some(job) = trial.job() else { continue };
        let has_work = has_work(trial, desired);
        let lacks = job.terms.at_once.is_some_and(|limit| !has_work || taken >= limit as usize);
        taken = taken.saturating_add(usize::from(!lacks && !trial.is_stranded()));
        if lacks != job.lacks_turn {
            decisions.push(JobDecision::new(trial, JobChange::LackTurn(lacks)));
        }
    }
    decisions
}

struct SharedFailure {
    /// When the first of the two last failed.
    at: Timestamp,
    text: Redacted,
}

/// One crash may be chance, so a trial counts once its crash has repeated, or it has no attempt left.
fn shared_failure(trials: &[&NodeRecord]) -> Option<SharedFailure> {
    let mut first = BTreeMap::new();
    for trial in trials.iter().filter(|trial| trial.own_failures() > 0) {
        let Some(crash) = trial.job().and_then(|job| job.crash.as_ref()) else { continue };
        let has_recovered = trial.may_run() && matches!(trial.stage, NodeStage::Dormant { .. });
        if has_recovered || !(crash.is_repeated || trial.is_stuck()) {
            continue;
        }
        if let Some((other, at)) = first.insert(crash.signature, (&trial.slot, crash.at)) {
            let text = format!(
                "{other} and {} failed alike, and no trial has succeeded: {}",
                trial.slot, crash.message
            );
            return Some(SharedFailure { at: at.min(crash.at), text: Redacted::new(&text) });
        }
    }
    None
}

/// True for a trial that is held for failures, although its values have left the `matrix`.
pub(super) fn is_held_in_vain(trial: &NodeRecord, desired: &ClusterShape) -> bool {
    if !desired.trial(&trial.slot).is_some_and(|own| own.is_dropped) {
        return false;
    }

    let held_with_sweep = trial.job().and_then(|job| job.held_with_sweep);
    trial.crash_loop().is_some()
        || trial.hold.as_ref().is_some_and(|hold| held_with_sweep == Some(hold.since))
}

/// Holds the trials that have no lease. One that a person has released is held only for newer failures.
fn holds(
    group: &GroupState,
    desired: &ClusterShape,
    wanted: &RunNodeGroupSpec,
) -> Vec<JobDecision> {
    let mut trials: Vec<&NodeRecord> = group.records().map(AsRef::as_ref).collect();
    trials.retain(|trial| {
        trial.revision == wanted.revision && trial.round == wanted.power.round(trial.slot.index)
    });
    let has_success = trials.iter().any(|trial| trial.is_completed());

    // The user has replaced the values that failed, so those say nothing about the others.
    let (dropped, trials): (Vec<_>, Vec<_>) = trials
        .into_iter()
        .partition(|trial| desired.trial(&trial.slot).is_some_and(|own| own.is_dropped));
    let failure = if has_success { None } else { shared_failure(&trials) };
    let was_corrected = failure.is_none()
        && dropped.iter().any(|trial| trial.job().is_some_and(|job| job.crash.is_some()));

    let mut decisions = Vec::new();
    for trial in
        trials.into_iter().filter(|trial| matches!(trial.stage, NodeStage::New) && trial.is_live())
    {
        let held_at = trial.job().and_then(|job| job.held_with_sweep);
        match (&trial.hold, &failure) {
            (None, Some(failure))
                if held_at < Some(failure.at) && !wanted.power.is_off(trial.slot.index) =>
            {
                decisions.push(JobDecision::new(
                    trial,
                    JobChange::HoldWithSweep(Some(failure.text.clone())),
                ));
            }
            (Some(hold), _) if (has_success || was_corrected) && held_at == Some(hold.since) => {
                decisions.push(JobDecision::new(trial, JobChange::HoldWithSweep(None)));
            }
            _ => {}
        }
    }
    decisions
}
