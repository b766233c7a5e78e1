//! The invariants of what counts as a failed attempt.

use reconciler_core::{
    desired::GroupKind,
    effect::{ExitStatus, FailureClass},
    job::Preemptions,
    observed::{DeleteReason, NodeRecord, NodeStage},
};

use super::{
    commits::each,
    registry::{CheckResult, unless},
};
use crate::{
    scenario::event::Event,
    simulation::Simulation,
    world::{config::CRON, training::TRAIN},
};

/// Within one run of a job, each workload that fails or is lost is counted, and stays counted.
/// Only a preemption may be forgiven.
pub(super) fn attempts_counted(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    each(event, |slot, before, after| {
        let Some((before, after)) = before.zip(after) else { return Ok(()) };
        if !is_same_run(before, after) || leaves_after_success(sim, after) {
            return Ok(());
        }
        let has_ended = has_failed(before, after);
        // The count of a group with `together` moves between its nodes while they do not run.
        if after.spec.is_together() && !has_ended && !(runs(before) && runs(after)) {
            return Ok(());
        }
        sim.coverage.count_if(has_ended);
        let least = before.failed_attempts().unwrap_or(0) + forgiven(before) + u32::from(has_ended);
        let counted = after.failed_attempts().unwrap_or(0);
        unless(counted + forgiven(after) < least, || {
            format!("{slot} has failed {least} times, but counts {counted}")
        })?;
        let may_forgive =
            before.job().is_some_and(|job| job.terms.preemptions != Preemptions::Counted)
                || after.job().is_some_and(|job| job.terms.preemptions != Preemptions::Counted)
                || before.job().is_some_and(|job| job.interruptions.unsaved > 0);
        unless(forgiven(after) > forgiven(before) && !may_forgive, || {
            format!("{slot} was forgiven a preemption, although its file counts them")
        })?;
        let limit = after.policy.restart.attempts;
        unless(has_ended && counted >= limit && after.hold.is_none(), || {
            format!("{slot} has used up its {limit} attempts, and is not held")
        })
    })
}

pub(super) fn own_failure_is_final(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    if !sim.setup().is_some_and(|setup| setup.minimal_job) {
        return Ok(());
    }
    each(event, |slot, before, after| {
        let Some((before, after)) = before.zip(after) else { return Ok(()) };
        if slot.group.as_str() != TRAIN || !is_same_run(before, after) || !runs(before) {
            return Ok(());
        }

        let has_crashed = after.counted_failures() > before.counted_failures()
            && matches!(after.failing_exit(), Some(ExitStatus::Code(_)));
        sim.coverage.count_if(has_crashed);
        unless(has_crashed && after.hold.is_none(), || {
            format!("{slot} has crashed, and will run again")
        })
    })
}

pub(super) fn postponed_is_no_failure(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    each(event, |slot, _before, after| {
        for attempt in after.into_iter().flat_map(NodeRecord::attempts) {
            let NodeStage::Failed { failure, .. } = &attempt.stage else { continue };
            sim.coverage.count();

            unless(matches!(failure.class, FailureClass::RateLimited { .. }), || {
                format!("{slot} has failed, although its provider only asked it to wait")
            })?;
        }
        Ok(())
    })
}

/// The preemptions that a save has made up for.
fn forgiven(record: &NodeRecord) -> u32 {
    record.job().map_or(0, |job| job.interruptions.preemptions - job.interruptions.unsaved)
}

/// False if the job has completed, or if a change, a release or its schedule may have started it again.
fn is_same_run(before: &NodeRecord, after: &NodeRecord) -> bool {
    [before, after].iter().all(|record| record.policy.kind == GroupKind::Job)
        && (before.revision, before.round) == (after.revision, after.round)
        && before.hold.is_none()
        && !after.is_completed()
        && after.slot.group.as_str() != CRON
}

/// A job that completes in the pass that begins its removal is never journaled as completed.
fn leaves_after_success(sim: &Simulation, record: &NodeRecord) -> bool {
    let lease = sim.resources.of_attempt(record.attempt.uuid);
    record.deletion.is_some() && lease.is_some_and(|lease| lease.exit == Some(ExitStatus::Code(0)))
}

fn runs(record: &NodeRecord) -> bool {
    record.is_live() && record.stage.has_workload() && !record.is_completed()
}

/// True if the workload of `before` has failed since, or was left behind on its host.
fn has_failed(before: &NodeRecord, after: &NodeRecord) -> bool {
    let is_lost = |old: &NodeRecord| {
        old.attempt == before.attempt
            && old.deletion.is_some_and(|deletion| deletion.reason == DeleteReason::Superseded)
    };
    let has_crashed =
        after.attempt == before.attempt && matches!(after.stage, NodeStage::Failed { .. });
    runs(before) && (has_crashed || after.left_behind().iter().any(is_lost))
}
