//! Limits the first steps of an update, so that a bad revision is found before it does much harm.
//!
//! The *trial* lasts until one new node has survived five seconds, and no other node is stopped
//! during it. A *canary* pauses the update after a number of new nodes. A plan shows the whole
//! update, so a dry run has neither. Nor has the rollback of an open update. A rollback to an
//! earlier release has the trial, but does not pause. `errors` judges the answers of the new nodes.

use alloc::{format, string::String, vec::Vec};

use super::{errors::Judgement, neighbours, proof};
use crate::{
    desired::{ClusterShape, GroupKind, ProbeKind, RunNodeGroupSpec, UpdateWatch},
    effect::FailureClass,
    fold::RolloutChange,
    id::{GroupId, LogicalNodeId},
    observed::{ClusterState, GroupState, NodeRecord, NodeStage},
    time::{Millis, Timestamp},
};

/// How long the first new node must survive.
const TRIAL: Millis = Millis::from_secs(5);
/// How often an observation that only waits for the counts of errors is checked.
const RECHECK: Millis = Millis::new(250);

/// The limits on a group's update in one pass.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Caution {
    trial: Option<Trial>,
    /// The number of new nodes at which the update has yet to pause.
    canary: Option<u32>,
    errors: Option<Judgement>,
    /// Set while a node has been ready for its observation time, and its errors are still open.
    recheck_at: Option<Timestamp>,
    lacks_assets: bool,
}

#[derive(Clone, Copy, Debug)]
struct Trial {
    /// `None` until a new node is ready.
    ends: Option<Timestamp>,
}

impl Caution {
    pub(crate) fn of(
        observed: &ClusterState,
        desired: &ClusterShape,
        name: &GroupId,
        now: Timestamp,
    ) -> Self {
        let Some((state, wanted)) = updating(observed, desired, name) else {
            return Self::default();
        };
        let known = observed.rollout(name).filter(|known| known.target == wanted.revision);
        let goes_back = || desired.origin().releases.goes_back(name);
        let canary = desired.settings(name).and_then(|it| it.canary).filter(|_| !goes_back());
        let trial =
            has_trial(observed, desired, wanted).then(|| trial(observed, state, wanted, now));
        let mut errors = Judgement::of(observed, desired, wanted, now);
        if !matches!(errors, Some(Judgement::Fail))
            && neighbours::keeps_old_nodes(observed, desired, wanted, now)
        {
            errors = Some(Judgement::ClearedUntil(Timestamp::ZERO));
        }
        let mut recheck_at = None;
        if let Some(Judgement::ClearedUntil(cleared)) = errors {
            let ready = new_attempts(state, wanted).filter(|one| is_tried(one));
            let mut since = ready.filter_map(NodeRecord::ready_since);
            let is_open = |since: Timestamp| {
                let end = since.after(wanted.policy.update.observation);
                cleared < end && end <= now
            };
            recheck_at = since.any(is_open).then(|| now.after(RECHECK));
        }
        let lacks_assets = neighbours::lacks_new_assets(observed, desired, wanted, now);
        if lacks_assets {
            recheck_at = Some(now.after(RECHECK));
        }
        Self {
            lacks_assets,
            errors,
            recheck_at,
            trial: trial.flatten(),
            canary: canary.filter(|nodes| known.is_none_or(|known| known.done < *nodes)),
        }
    }

    /// True until a new node has survived.
    pub(crate) const fn is_in_trial(self) -> bool {
        self.trial.is_some()
    }

    /// When the trial ends, if a new node is ready.
    pub(crate) fn trial_ends(self) -> Option<Timestamp> {
        self.trial?.ends
    }

    /// When the new nodes must be decided again, although no timer of their records ends.
    pub(crate) fn wakes_at(self) -> Option<Timestamp> {
        self.trial_ends().or(self.recheck_at)
    }

    /// The time by which the observation of a new node must have ended for the update to move on.
    pub(crate) const fn observed_until(self, now: Timestamp) -> Timestamp {
        match self.errors {
            None => now,
            Some(Judgement::ClearedUntil(cleared)) => cleared,
            Some(Judgement::Fail) => Timestamp::ZERO,
        }
    }

    /// True if the new nodes fail too many requests.
    pub(super) const fn has_too_many_errors(self) -> bool {
        matches!(self.errors, Some(Judgement::Fail))
    }

    /// Lowers the numbers of candidates that may start and of ready nodes that may stop.
    pub(super) fn narrow(
        self,
        (mut may_add, mut may_take): (u32, u32),
        state: &GroupState,
        wanted: &RunNodeGroupSpec,
    ) -> (u32, u32) {
        if self.lacks_assets {
            may_take = 0;
        }
        if self.trial.is_some() {
            // A candidate proves the revision without stopping anything.
            let is_first = may_add == 0 && begun(state, wanted, false) == 0;
            may_take = may_take.min(is_first.into());
        }
        if let Some(nodes) = self.canary {
            let left = nodes.saturating_sub(begun(state, wanted, true));
            may_add = may_add.min(left);
            may_take = may_take.min(left.saturating_sub(may_add));
        }
        (may_add, may_take)
    }
}

/// A service that is being updated, or is about to be. A rollback does not count.
fn updating<'a>(
    observed: &'a ClusterState,
    desired: &'a ClusterShape,
    name: &GroupId,
) -> Option<(&'a GroupState, &'a RunNodeGroupSpec)> {
    let (state, wanted) =
        (observed.group(name).filter(|_| !observed.is_dry_run())?, desired.group(name)?);
    let is_update = match observed.rollout(name) {
        Some(known) if known.target == wanted.revision => !known.reverts,
        Some(known) => known.prior.as_ref().is_none_or(|it| it.revision != wanted.revision),
        None => state.outdated(wanted.revision).0 > 0,
    };
    let serves = wanted.policy.kind == GroupKind::Service && wanted.count_on() > 0;
    (is_update && serves).then_some((state, wanted))
}

fn watch(desired: &ClusterShape, name: &GroupId) -> UpdateWatch {
    desired.origin().groups.get(name).map(|declared| declared.watch).unwrap_or_default()
}

/// True if the update begins with a trial. That is pointless if nothing served before.
fn has_trial(observed: &ClusterState, desired: &ClusterShape, wanted: &RunNodeGroupSpec) -> bool {
    watch(desired, &wanted.group) == UpdateWatch::FirstNode
        && observed.rollout(&wanted.group).is_none_or(|known| known.prior.is_some())
}

/// The attempts of the new revision in the desired slots.
fn new_attempts<'a>(
    state: &'a GroupState,
    wanted: &'a RunNodeGroupSpec,
) -> impl Iterator<Item = &'a NodeRecord> {
    let records = state.records().take_while(|record| record.slot.index < wanted.count);
    records.flat_map(|record| record.attempts()).filter(|one| one.revision == wanted.revision)
}

/// The health check of an image is a probe that the file does not show.
fn is_probed(record: &NodeRecord) -> bool {
    ProbeKind::ALL.into_iter().any(|kind| record.has_probe(kind))
}

/// True if a new node counts for the trial. One that is being restarted has its trial afterwards.
fn is_tried(record: &NodeRecord) -> bool {
    record.is_ready() && (!record.is_stopping() || is_probed(record))
}

/// The trial, unless a node has passed it. It starts over under a new driver.
fn trial(
    observed: &ClusterState,
    state: &GroupState,
    wanted: &RunNodeGroupSpec,
    now: Timestamp,
) -> Option<Trial> {
    let mut first: Option<Timestamp> = None;
    for one in new_attempts(state, wanted).filter(|one| is_tried(one)) {
        let ends =
            one.running_since().map(|since| since.max(observed.watched_since()).after(TRIAL));
        let ends = ends.filter(|at| *at > now && !is_probed(one))?;
        first = Some(first.map_or(ends, |first| first.min(ends)));
    }
    Some(Trial { ends: first })
}

/// The number of slots whose node is new, or is making way for a new one. Slots that cannot run
/// one do not count, and candidates without a location only `with_unplaced`.
fn begun(state: &GroupState, wanted: &RunNodeGroupSpec, with_unplaced: bool) -> u32 {
    let occupied: Vec<u32> = state.occupied_slots().collect();
    let is_new = |one: &NodeRecord| {
        one.revision == wanted.revision && (with_unplaced || !one.spec.awaits_place())
    };
    let has_begun = |index: &u32| {
        state.record(*index).is_none_or(|record| {
            if record.is_cut_off() {
                // Its candidate may run on another host.
                record.attempts().any(|one| is_new(one) && !one.is_cut_off())
            } else {
                !record.is_live() || record.attempts().any(is_new)
            }
        })
    };
    let slots = (0..wanted.count).filter(|at| !wanted.power.is_off(*at) && !occupied.contains(at));
    u32::try_from(slots.filter(has_begun).count()).unwrap_or(u32::MAX)
}

/// The slots to decide again at [`Caution::wakes_at`].
pub(crate) fn on_trial(state: &GroupState, wanted: &RunNodeGroupSpec) -> Vec<LogicalNodeId> {
    let ready = new_attempts(state, wanted).filter(|one| is_tried(one));
    ready.map(|one| one.slot.clone()).collect()
}

/// Describes a new node that has crashed before it was stable, if that fails the update.
pub(super) fn early_crash(
    observed: &ClusterState,
    desired: &ClusterShape,
    name: &GroupId,
    caution: Caution,
) -> Option<String> {
    let (state, wanted) = updating(observed, desired, name)?;
    let is_quiet = state.failing() == 0 && state.exited_early() == 0;
    if is_quiet || watch(desired, name) == UpdateWatch::Ready {
        return None;
    }
    observed.rollout(name)?.rollback_target(wanted.revision).ok()?;

    // Only a stable node is restarted without a delay. An exit with status 0 counts no failure, and a
    // worker may end like that after each task. But such a node has not survived its trial, and one
    // with a readiness probe is meant to go on serving.
    let probe = wanted.policy.probes.readiness.as_ref();
    let must_last = caution.is_in_trial() || probe.is_some_and(|probe| !probe.is_engine_health());
    let is_early = |one: &&NodeRecord| {
        let is_clean = one.backoff.failures == 0 && one.backoff.not_before.is_some();
        one.backoff.delays > 0 || (is_clean && must_last)
    };
    new_attempts(state, wanted).filter(is_early).find_map(|one| {
        let message = if let NodeStage::Failed { failure, .. }
        | NodeStage::Destroyed { failure: Some(failure), .. } = &one.stage
        {
            (failure.class == FailureClass::Workload).then_some(&failure.message)?
        } else {
            &one.retry.as_ref().filter(|_| one.awaits_restart_in_place())?.message
        };
        Some(format!("{}: {message}", one.slot))
    })
}

/// True if the group's update can still fail although its nodes are ready: a liveness probe, the
/// observation time, the checks after it, or the trial of its first node is pending.
pub fn is_unproven(observed: &ClusterState, desired: &ClusterShape, group: &GroupId) -> bool {
    let awaits_trial = || {
        updating(observed, desired, group).is_some_and(|(state, wanted)| {
            (has_trial(observed, desired, wanted) && state.ready_at(wanted.revision) > 0)
                || proof::of_update(observed, state, wanted).next().is_some()
        })
    };
    observed.rollout(group).is_some() && (observed.is_on_trial(group) || awaits_trial())
}

/// True if `change` completes the canary of `group`. Ask before it is folded, and pause the update
/// afterwards.
pub fn completes_canary(
    observed: &ClusterState,
    desired: &ClusterShape,
    group: &GroupId,
    change: &RolloutChange,
) -> bool {
    let RolloutChange::Progress { done, .. } = change else { return false };
    let canary = Caution::of(observed, desired, group, Timestamp::MAX).canary;
    let has_old = |(state, wanted): (&GroupState, &RunNodeGroupSpec)| {
        state.others(wanted.revision).any(|record| record.slot.index < wanted.count)
    };
    canary.is_some_and(|nodes| *done >= nodes)
        && updating(observed, desired, group).is_some_and(has_old)
}
