//! Fires schedules, and ends the runs of scheduled jobs.
//!
//! The time of the next firing is journaled in the same change that handles the previous one, and
//! always lies after the time of that change. So a firing happens once, whatever the clock does and
//! whichever driver leads, and any number of missed firings lead to one run.

use alloc::{boxed::Box, collections::BTreeSet, format, string::String, vec::Vec};

use super::{RunDecision, ScheduleChange};
use crate::{
    desired::{ClusterShape, Cron, Firings, Overlap, RunEnd, RunOutcome, Scheduled},
    id::{GroupId, LogicalNodeId},
    observed::{ClusterState, NodeRecord, NodeStage},
    redact::Redacted,
    time::{Millis, Timestamp},
    util::tree::CollectTree as _,
};

/// Returns the first firing of a schedule that lies after a time, or `None` if that is unknown.
pub type Calendar = fn(&Cron, Timestamp) -> Option<Timestamp>;

/// A clock that goes back further than this was wrong before, and its schedules start again.
const CLOCK_CORRECTION: Millis = Millis::from_secs(24 * 60 * 60);

pub(super) fn decide(
    observed: &ClusterState,
    desired: &ClusterShape,
    calendar: Calendar,
    now: Timestamp,
) -> Vec<RunDecision> {
    let declared: BTreeSet<_> = desired.scheduled().collect_tree();
    let gone = observed.fired(desired).into_iter().filter(|of| !declared.contains(of));
    let mut decisions: Vec<_> =
        gone.map(|of| RunDecision::Schedule(Box::new(ScheduleChange::new(of)))).collect();
    for of in declared {
        let change = advance(observed, desired, of, calendar, now);
        if let Scheduled::Job(group) = &change.of {
            let open = change.firings.as_ref().and_then(Firings::open).map(|run| run.number);
            let records = observed.group(group).into_iter().flat_map(|seen| seen.records());
            let over = records.filter(|it| it.failure_hold().is_some() && Some(it.round) != open);
            decisions.extend(over.map(|record| RunDecision::ForgetFailure(record.slot.clone())));
        }
        if change.firings.as_ref() != observed.firings(desired, &change.of) {
            decisions.push(RunDecision::Schedule(Box::new(change)));
        }
    }
    decisions
}

/// The earliest next firing.
pub(super) fn next_due(observed: &ClusterState, desired: &ClusterShape) -> Option<Timestamp> {
    observed.fired(desired).iter().filter_map(|of| observed.firings(desired, of)?.next).min()
}

fn advance(
    observed: &ClusterState,
    desired: &ClusterShape,
    of: Scheduled,
    calendar: Calendar,
    now: Timestamp,
) -> ScheduleChange {
    let mut firings = observed.firings(desired, &of).cloned().unwrap_or_default();
    let (cron, overlap) = in_force(desired, &of);
    let mut change = ScheduleChange::new(of);
    if let Scheduled::Job(group) = &change.of
        && let Some(run) = firings.open()
        && let Some((outcome, detail)) = outcome(observed, desired, group, run.number)
    {
        change.ended = firings.end(RunEnd::new(now, outcome, detail)).cloned();
    }
    let is_corrected = firings.handled > now.after(CLOCK_CORRECTION);
    let is_new = firings.cron.as_ref() != cron || is_corrected;
    let due = firings.next.filter(|at| !is_new && *at <= now);
    if is_new || due.is_some() {
        firings.handled = if is_corrected { now } else { firings.handled.max(now) };
        (firings.cron, firings.next) = (cron.cloned(), None);
    }
    if firings.next.is_none() {
        let next = cron.and_then(|cron| calendar(cron, firings.handled));
        firings.next = next.filter(|at| *at > firings.handled);
    }
    if let Some(due) = due {
        if let Some(run) = firings.open_mut().filter(|_| overlap == Overlap::Skip) {
            (run.skipped, change.skipped) = (run.skipped.saturating_add(1), Some(due));
        } else {
            let replaced = firings.end(RunEnd::new(now, RunOutcome::Replaced, None)).cloned();
            change.ended = change.ended.or(replaced);
            firings.begin(Some(due));
        }
    }
    if let Some(run) = firings.open_mut().filter(|run| run.started.is_none()) {
        run.started = Some(now);
        change.started = Some(run.clone());
    }
    // An edit that replaced a run did not know the time.
    for run in &mut firings.runs {
        if let Some(end) = run.end.as_mut().filter(|end| end.at == Timestamp::ZERO) {
            end.at = now;
            change.ended = Some(run.clone());
        }
    }
    change.firings = Some(firings);
    change
}

/// The schedule by which `of` fires at present. A job that is stopped or has no nodes has none, nor
/// has a volume of a run that is down.
fn in_force<'a>(desired: &'a ClusterShape, of: &Scheduled) -> (Option<&'a Cron>, Overlap) {
    match of {
        Scheduled::Job(group) => {
            let is_on = desired.group(group).is_some_and(|group| group.count_on() > 0);
            let schedule = desired.schedule(group).filter(|_| is_on);
            schedule.map_or((None, Overlap::Skip), |it| (it.cron.as_ref(), it.overlap))
        }
        Scheduled::Backup(volume) => {
            let backup = desired.run_settings().backups.get(volume);
            (backup.filter(|_| !desired.origin().down).map(|it| &it.cron), Overlap::Skip)
        }
    }
}

/// The outcome of a job's open run, once each of its slots has completed or failed for good.
fn outcome(
    observed: &ClusterState,
    desired: &ClusterShape,
    group: &GroupId,
    number: u32,
) -> Option<(RunOutcome, Option<Redacted>)> {
    let wanted = desired.group(group)?;
    if wanted.count_on() == 0 {
        return Some((RunOutcome::Stopped, None));
    }
    // With `together`, the other nodes wait for the one that has failed.
    let mut members = observed.group(group)?.records().filter(|it| it.spec.is_together());
    let is_final = |it: &NodeRecord| it.is_stuck() && !it.is_retrying() && it.round == number;
    if let Some(failed) = members.find(|record| is_final(record)) {
        return Some((RunOutcome::Failed, cause(failed).cloned()));
    }
    let mut failure = None;
    for index in (0..wanted.count).filter(|index| !wanted.power.is_off(*index)) {
        let record = observed.group(group)?.record(index).filter(|it| it.round == number)?;
        if !record.is_completed() {
            let is_retried = record.is_retrying()
                || (record.crash_loop().is_some() && record.may_retry(&wanted.policy, true));
            let hold = record.failure_hold().filter(|_| !is_retried)?;
            failure.get_or_insert_with(|| cause(record).unwrap_or(&hold.text).clone());
        }
    }
    Some((if failure.is_some() { RunOutcome::Failed } else { RunOutcome::Succeeded }, failure))
}

const fn cause(record: &NodeRecord) -> Option<&Redacted> {
    if let NodeStage::Failed { failure, .. } | NodeStage::Destroyed { failure: Some(failure), .. } =
        &record.stage
    {
        return Some(&failure.message);
    }
    None
}

pub(super) fn explain(
    observed: &ClusterState,
    desired: &ClusterShape,
    slot: &LogicalNodeId,
) -> Option<String> {
    let (schedule, group) = (desired.schedule(&slot.group)?, &slot.group);
    Some(match (observed.open_run(desired, group, slot.index), &schedule.cron) {
        (Some(run), _) => format!("its node is removed when run {} has ended", run.number),
        (None, Some(Cron { pattern, timezone, .. })) => {
            format!("it runs at `{pattern}` in {timezone}, or with `levelhead run {group}`")
        }
        (None, None) => format!("it runs only with `levelhead run {group}`"),
    })
}
