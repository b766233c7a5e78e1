//! The work on a node's outputs and machine that goes on beside its steps.

use super::JobChange;
use crate::{
    cost::Ledger,
    desired::{ClusterShape, GroupKind},
    effect::Inspection,
    id::SessionId,
    observed::{DeleteReason, NodeRecord, ProviderMetadata},
    redact::Redacted,
    time::{Millis, Timestamp},
};

/// The pause after a chore that keeps failing.
const LONG_PAUSE: Millis = Millis::from_secs(60);
/// The same for a machine that the driver has stopped, since each try is billed.
const PARKED_PAUSE: Millis = Millis::from_secs(3_600);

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
}

/// What a rented machine does by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Deadline {
    /// The end of its `ttl`, or the time at which the run reaches `max_total`.
    pub at: Option<Timestamp>,
    /// True if it then stops and keeps its disk. Otherwise it destroys itself.
    pub keeps_disk: bool,
    /// True if only the machine may know that its workload has succeeded.
    pub is_job: bool,
}

/// The next chore of `record`, and the time from which it is due.
pub fn chore(record: &NodeRecord, desired: &ClusterShape) -> Option<(Chore, Timestamp)> {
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
        let is_on =
            desired.wanted(&record.slot).is_some_and(|it| !it.power.is_off(record.slot.index));
        let has_work = record.is_live() && !record.is_completed() && (is_on || record.may_run());
        let is_leaving = record.deletion.is_some() && record.has_unfetched_outputs();
        return (has_work || is_last || is_leaving).then_some((Chore::StartMachine, due));
    }
    // The ranks are admitted once all have been fetched from, so that each gets the same files.
    let has_turn = !record.shares_outputs() || job.admitted.is_some();
    let is_first = record.awaits_preparation()
        && has_turn
        && record.is_live()
        && record.stage.endpoint().is_some();
    if (is_first || is_last)
        && is_stuck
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
    let every = record.outputs()?.every?;
    if !record.is_live() || !record.has_unfetched_outputs() || record.is_completed() {
        return None;
    }
    let last = job.fetched.map(|fetched| fetched.at).max(job.prepared_at).unwrap_or_default();
    Some((Chore::Fetch(None), due.max(last.after(every))))
}

/// The result of a chore that has failed, given the inspection that followed it.
pub fn after_failure(record: &NodeRecord, why: Redacted, seen: &Inspection) -> JobChange {
    let has_failed = record.deletion.is_some_and(|it| it.reason == DeleteReason::Failed);
    match seen {
        Inspection::Absent if record.awaits_last_fetch() => JobChange::Gone,
        // Its replacement must not wait for a machine that will not return.
        Inspection::Present { lease, .. }
            if has_failed && lease.handle.get(ProviderMetadata::LOST).is_some() =>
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
    Some(Deadline {
        at: if is_leaving { Some(Timestamp::ZERO) } else { limits.into_iter().flatten().min() },
        keeps_disk: is_leaving
            || (record.outputs().is_some() && (record.is_live() || record.has_run())),
        is_job: record.policy.kind == GroupKind::Job,
    })
}
