//! The work on a node's outputs and machine that goes on beside its steps.

use alloc::vec::Vec;

use crate::{
    cost::Ledger,
    desired::{ClusterShape, GroupKind},
    effect::Inspection,
    fold::JobChange,
    id::SessionId,
    observed::{DeleteReason, NodeRecord, ProviderMetadata, job::Commands},
    redact::Redacted,
    time::{Millis, Timestamp},
};

/// The pause after a chore that keeps failing.
const LONG_PAUSE: Millis = Millis::from_secs(60);
/// The same for a machine that the driver has stopped, since each try is billed.
const PARKED_PAUSE: Millis = Millis::from_secs(3_600);
/// For a machine whose lease does not say.
const STOP_AFTER: Millis = Millis::from_secs(900);
const COMMANDS_PERIOD: Millis = Millis::from_secs(10);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Chore {
    /// Makes the folder of the outputs, and puts the last checkpoint into it if the job resumes.
    Prepare,
    /// Fetches the outputs. For the last fetch, it has the node's next session.
    Fetch(Option<SessionId>),
    /// Tells the provider that this attempt has the machine of an earlier one.
    Claim,
    StartMachine,
    StopMachine,
    /// Asks the machine whether a person still has a command open.
    CheckCommands,
}

/// What a rented machine does by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Deadline {
    /// The end of its `ttl` or its `time_limit`, or the time at which the run reaches `max_total`.
    pub at: Option<Timestamp>,
    /// True if it then stops and keeps its disk. Otherwise it destroys itself.
    pub keeps_disk: bool,
    /// True if only the machine may know that its workload has succeeded.
    pub is_job: bool,
}

/// The next chore of `record`, and the time from which it is due.
pub fn chore(record: &NodeRecord, desired: &ClusterShape) -> Option<(Chore, Timestamp)> {
    let mut chores = Vec::from_iter(for_workload(record, desired));
    if chores.is_empty() {
        chores.extend(idle_until(record, desired).map(|at| (Chore::StopMachine, at)));
    }
    if record.has_commands()
        && let Some(commands) = record.job()?.commands
    {
        let first = commands.seen_at.after(Commands::START_TIME);
        chores.push((
            Chore::CheckCommands,
            commands.checked_at.map_or(first, |at| at.after(COMMANDS_PERIOD)),
        ));
    }
    chores.into_iter().min_by_key(|(_, at)| *at)
}

/// False if only a person can give its machine a workload again.
pub fn has_work(record: &NodeRecord, desired: &ClusterShape) -> bool {
    let is_on =
        desired.wanted(&record.slot).is_some_and(|group| !group.power.is_off(record.slot.index));
    record.is_live()
        && !record.is_completed()
        && (record.may_run() || (is_on && record.blocking_hold().is_none()))
}

/// When a machine without a workload and without an open command is stopped.
pub fn idle_until(record: &NodeRecord, desired: &ClusterShape) -> Option<Timestamp> {
    if !record.lease_has(ProviderMetadata::STOPPABLE) {
        return None;
    }
    wasted_from(record, desired)
}

/// Like [`idle_until`], also for a machine that its provider cannot stop.
pub fn wasted_from(record: &NodeRecord, desired: &ClusterShape) -> Option<Timestamp> {
    // A node that has no outputs and was never stopped has no such facts.
    let job = record.job();
    let is_kept = record.is_completed() && job.is_some_and(|job| job.terms.release_after.is_some());
    let runs = record.has_machine() && !record.is_machine_stopped();
    let is_busy = has_work(record, desired) || record.has_commands() || record.is_open();
    if !runs || is_kept || is_busy || !record.is_live() || record.is_releasing() {
        return None;
    }
    let entry = record.stage.lease()?.handle.get(ProviderMetadata::STOP_AFTER);
    let limit = entry.and_then(|text| text.parse().ok()).map_or(STOP_AFTER, Millis::new);
    let used_at = job.map(|job| job.switched_at.max(job.used_at.unwrap_or_default()));
    Some(record.since.max(used_at.unwrap_or_default()).after(limit))
}

/// The start of the round of fetches that `at` is in. All ranks share it.
pub fn fetch_round(every: Millis, at: Timestamp) -> Timestamp {
    let since = at.as_millis().checked_rem(every.get()).unwrap_or(0);
    Timestamp::from_millis(at.as_millis().saturating_sub(since))
}

fn for_workload(record: &NodeRecord, desired: &ClusterShape) -> Option<(Chore, Timestamp)> {
    let job = record.job().filter(|_| record.stage.lease().is_some() && !record.is_released())?;
    if record.lease_has(ProviderMetadata::UNCLAIMED) {
        return record.awaits_claim().then_some((Chore::Claim, Timestamp::ZERO));
    }
    let (is_stuck, is_last) = (record.lasting_setback().is_some(), record.awaits_last_fetch());
    let is_parked = job.setback.as_ref().is_some_and(|setback| job.switched_at >= setback.at);
    let pause = match (is_stuck, is_parked && record.is_machine_stopped()) {
        (false, _) => record.policy.restart.initial,
        (true, false) => LONG_PAUSE,
        (true, true) => PARKED_PAUSE,
    };
    let due = job.setback.as_ref().map_or(Timestamp::ZERO, |setback| setback.at.after(pause));
    if record.is_machine_stopped() {
        let has_work = has_work(record, desired) && !job.lacks_turn;
        let is_leaving = record.deletion.is_some() && record.has_unfetched_outputs();
        return (has_work || is_last || is_leaving).then_some((Chore::StartMachine, due));
    }
    // The ranks are admitted once all have been fetched from, so that each gets the same files.
    let has_turn = !record.shares_outputs() || job.admitted.is_some();
    let is_first = record.awaits_preparation()
        && !is_last
        && has_turn
        && record.is_live()
        && record.stage.endpoint().is_some();
    if (is_first || is_last || idle_until(record, desired).is_some())
        && is_stuck
        && !record.has_commands()
        && !is_parked
        && record.lease_has(ProviderMetadata::STOPPABLE)
    {
        return Some((Chore::StopMachine, Timestamp::ZERO));
    }
    if is_first {
        return Some((Chore::Prepare, due));
    }
    if is_last {
        return (!record.is_open()).then_some((Chore::Fetch(Some(record.next_session)), due));
    }
    if record.has_unfetched_outputs()
        && let Some(at) = idle_until(record, desired)
    {
        return Some((Chore::Fetch(Some(record.next_session)), due.max(at)));
    }
    let every = record.outputs()?.every?;
    if !record.is_live() || !record.has_unfetched_outputs() || record.is_completed() {
        return None;
    }
    let last = job.fetched.map(|fetched| fetched.at).max(job.prepared_at).unwrap_or_default();
    let last = if record.shares_outputs() { fetch_round(every, last) } else { last };
    Some((Chore::Fetch(None), due.max(last.after(every))))
}

/// The result of a chore that has failed, given the inspection that followed it.
pub fn after_failure(record: &NodeRecord, why: Redacted, seen: &Inspection) -> JobChange {
    let has_failed = record.deletion.is_some_and(|it| it.reason == DeleteReason::Failed);
    // This fetch is only for the files of a person's command.
    let is_repeated = record.job().is_some_and(|job| {
        (job.used_at.is_some() || job.commands.is_some())
            && job.fetched.is_some_and(|last| last.at >= record.since)
    }) && record.stage.is_completed();
    match seen {
        Inspection::Absent if record.awaits_last_fetch() => JobChange::Gone,
        // Its replacement must not wait for a machine that will not return.
        Inspection::Present { lease, .. }
            if (has_failed || is_repeated)
                && lease.handle.get(ProviderMetadata::LOST).is_some() =>
        {
            JobChange::Discard
        }
        Inspection::Absent | Inspection::Present { .. } | Inspection::Unknown { .. } => {
            JobChange::Failed(why)
        }
    }
}

/// The deadline of the machine of `record`, if it has one that runs.
pub fn deadline(record: &NodeRecord, desired: &ClusterShape, ledger: &Ledger) -> Option<Deadline> {
    if !record.has_machine() || record.is_machine_stopped() {
        return None;
    }
    let kept = record.job().and_then(|job| job.kept_until);
    let limits = [ledger.ttl_ends(desired, &record.slot.group), ledger.total_ends(desired), kept];
    // The driver is removing it, and the machine takes over only if the driver goes silent.
    let is_leaving = desired.wanted(&record.slot).is_none();
    let time_limit = desired.settings(&record.slot.group).and_then(|own| own.time_limit);
    let times_out = time_limit.and_then(|limit| Some(record.running_since()?.after(limit)));
    let at = limits.into_iter().flatten().chain(times_out).min();
    Some(Deadline {
        at: if is_leaving { Some(Timestamp::ZERO) } else { at },
        keeps_disk: is_leaving
            || (times_out.is_some() && at == times_out)
            || (record.outputs().is_some() && (record.is_live() || record.has_run())),
        is_job: record.policy.kind == GroupKind::Job,
    })
}
