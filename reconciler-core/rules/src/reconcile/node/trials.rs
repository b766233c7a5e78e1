//! Lets the trials of a job with `at_once` take turns.
//!
//! Both leases and starts are limited. The first keeps down the bill, and the second is needed
//! because a trial that is repeated starts again in the lease that it has. A trial that gets the machine of
//! another one takes over its turn.

use alloc::boxed::Box;

use reconciler_model::job::chores::idle_until;

use super::{
    decision::{Decision, GroupContext},
    job::JobWait,
    run_state::is_behind,
};
use crate::{
    desired::{ClusterShape, RunNodeGroupSpec},
    fold::Transition,
    id::GroupId,
    observed::{ClusterState, NodeRecord, NodeStage},
    reconcile::wait::{Obstacle, Wait},
};

/// What is left of `at_once` in one pass.
pub(crate) struct Trials {
    leases: u32,
    starts: u32,
    wait: Obstacle,
    /// True if a trial has yet to get its first lease.
    has_waiting: bool,
}

impl Trials {
    pub(super) fn of(
        observed: &ClusterState,
        shape: &ClusterShape,
        name: &GroupId,
    ) -> Option<Self> {
        let at_once = shape.settings(name)?.job.at_once?;
        let power = &shape.group(name)?.power;
        let mut leases = at_once;
        let mut starts = at_once;
        let mut is_timed = false;
        let mut has_waiting = false;
        let records = observed.group(name).into_iter().flat_map(|group| group.records());
        for record in records.flat_map(|record| record.attempts()) {
            let is_idle =
                record.is_completed() || record.is_stuck() || power.is_off(record.slot.index);
            if record.is_stranded() || (record.is_machine_stopped() && is_idle) {
                continue;
            }
            if record.may_run() || (record.may_own() && (!is_idle || is_billed(record, observed))) {
                leases = leases.saturating_sub(1);
                is_timed |= is_returned_in_time(record) || idle_until(record, shape).is_some();
            }
            has_waiting |= matches!(record.stage, NodeStage::New) && record.is_live() && !is_idle;
            if record.may_run() {
                starts = starts.saturating_sub(1);
            }
        }
        let wait = Wait::Job(JobWait::Turn { at_once, is_timed }).into();
        Some(Self { leases, starts, wait, has_waiting })
    }
}

/// False for a machine that still works, or that is kept until a person has looked at it.
fn is_returned_in_time(record: &NodeRecord) -> bool {
    let Some(job) = record.job() else { return false };
    let has_results = job.fetched.is_some_and(|fetched| fetched.files > 0);
    job.kept_until.is_some()
        || (record.is_completed() && (has_results || job.terms.release_after.is_some()))
}

/// A dry run returns no machine, so it would wait for ever.
fn is_billed(record: &NodeRecord, observed: &ClusterState) -> bool {
    !observed.is_dry_run() && observed.prices().providers.contains_key(&record.spec.provider)
}

/// True if a machine that is kept after a crash would hold back another trial.
pub(super) fn has_waiting(group: &GroupContext<'_>) -> bool {
    group.trials.as_ref().is_some_and(|trials| trials.has_waiting)
}

/// True for a completed trial whose group has changed only its machine, so that its result stands.
pub fn keeps_result(record: &NodeRecord, shape: &ClusterShape) -> bool {
    let Some(job) = record.job().filter(|job| job.terms.at_once.is_some()) else { return false };
    let (Some(wanted), Some(own), Some(run)) =
        (shape.wanted(&record.slot), job.run, shape.origin().job_runs.get(&record.slot.group))
    else {
        return false;
    };
    let has_same_provider = record.has_machine() && record.spec.provider == wanted.spec.provider;
    record.is_completed()
        && record.revision != wanted.revision
        && (own.born, own.first, wanted.revision) == (run.born, run.first, run.current)
        && record.spec.does_same_work(&wanted.spec)
        && !is_behind(record, wanted)
        && !record.spec.is_placed()
        && record.second.is_none()
        && !record.has_commands()
        && (record.is_released() || has_same_provider)
}

/// Gives such a trial the new revision, in place of a replacement.
pub(super) fn revise(
    record: &NodeRecord,
    wanted: &RunNodeGroupSpec,
    shape: &ClusterShape,
) -> Decision {
    let spec = shape.stamp(wanted, record.slot.clone(), record.born, record.attempt.ordinal);
    Decision::Move(Transition::Retune(Box::new(spec)))
}

/// Reserves a turn for a lease, or returns the wait for one.
pub(super) fn take_lease(group: &mut GroupContext<'_>) -> Option<Obstacle> {
    let trials = group.trials.as_mut()?;
    take(&mut trials.leases, &trials.wait)
}

/// Reserves a turn for a start, or returns the wait for one.
pub(super) fn take_start(group: &mut GroupContext<'_>) -> Option<Obstacle> {
    let trials = group.trials.as_mut()?;
    take(&mut trials.starts, &trials.wait)
}

fn take(turns: &mut u32, wait: &Obstacle) -> Option<Obstacle> {
    let Some(left) = turns.checked_sub(1) else { return Some(wait.clone()) };
    *turns = left;
    None
}
