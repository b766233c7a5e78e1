//! Folds the transitions that a pass decided for one attempt.

use crate::{
    desired::{LogicalNodeSpec, ProbeKind},
    effect::lease::LeaseFacts,
    fold::{failure::crash_loop, node_update::NodeUpdate, probe, verdict::Verdict},
    hold::Hold,
    record::{
        AttemptSide, Backoff, DeleteReason, Deletion, EventKind, NodeRecord, NodeStage, StageName,
        SurgeAttempt, job::Release,
    },
    time::Timestamp,
};
use alloc::{boxed::Box, string::ToString as _};

/// A record change that a pass decided. It involves no provider.
#[derive(Clone, Debug, PartialEq, Eq)]
// A word-sized tag keeps the payload aligned, which makes moves cheaper.
#[repr(u64)]
pub enum Transition {
    /// Creates the record of a desired slot.
    Insert(Box<LogicalNodeSpec>),
    /// Marks the attempt for deletion.
    BeginDelete(DeleteReason),
    /// The attempt has no resources left.
    MarkDestroyed,
    /// Starts a new attempt.
    Restart(Box<LogicalNodeSpec>),
    /// The workload ran for its settle time and has joined.
    Settle,
    /// The node was ready for the stable interval.
    Rest,
    /// An effect timed out, so its outcome is unknown.
    Expire,
    /// A stage timed out, so the attempt failed.
    TimeOut,
    /// The startup or liveness probe fails. The attempt fails, unless its restart budget or the
    /// group's circuit breaker holds it instead.
    GiveUp(ProbeKind),
    /// The node takes on a changed policy.
    Retune(Box<LogicalNodeSpec>),
    /// Holds an inconsistent record.
    Hold(Hold),
    /// Removes the record of a slot that is no longer desired.
    Reap,
    /// Starts a candidate of another revision next to the current attempt.
    Candidate(Box<LogicalNodeSpec>),
    /// The candidate replaces the current attempt, which is marked for deletion.
    Promote,
    /// A resource of an earlier attempt has reappeared and is marked for deletion.
    ComeBack(Box<Returned>),
    /// Applies the inner transition to the surge attempt.
    Beside(Box<Transition>),
}

/// A reappeared resource of a superseded attempt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Returned {
    /// The attempt that it was created for. The original spec is not kept, so this is based on the
    /// current one.
    pub spec: LogicalNodeSpec,
    /// The resource.
    pub lease: LeaseFacts,
}

/// The attempt that follows a destroyed one.
pub fn successor(record: &NodeRecord, spec: LogicalNodeSpec, now: Timestamp) -> NodeRecord {
    // A new revision or restart round starts without the earlier failures.
    let same = record.revision == spec.revision && record.round >= spec.round;
    let mut backoff = if same { record.backoff.clone() } else { Backoff::default() };
    backoff.not_before = None;
    let mut next = NodeRecord::fresh(spec, backoff, now);
    (next.second, next.spent, next.begun) = (record.second.clone(), record.spent, record.begun);
    next.follow(record);
    next.left_behind.clone_from(&record.left_behind);
    next.restarts = record.restarts_once_replaced();
    next.served = record.served && record.revision == next.revision;
    if same {
        next.revived.clone_from(&record.revived);
        crash_loop::inherit(&mut next, record);
        next.job = record.job_without_lease();
    }
    next
}

pub fn retune(f: &mut NodeUpdate<'_>, spec: LogicalNodeSpec, side: AttemptSide) -> Verdict {
    if f.record.spec.awaits_place() && spec.spec.is_placed() {
        // The attempt has never been sent to a provider, so its spec may still change.
        let before = f.record.clone();
        f.record.spec = spec.spec;
        f.record.follow(&before);
        return Verdict::Applied;
    }
    if matches!(f.record.stage, NodeStage::New) && !spec.spec.assigned_gpus().is_empty() {
        f.record.spec = spec.spec;
        return Verdict::Applied;
    }
    if is_kept_result(f.record, &spec) {
        // Its machine is not one that the new spec would rent.
        if !f.record.is_released() {
            f.record.job_mut().release = Release::Due;
        }
        f.record.spec = spec.spec;
        f.record.revision = spec.revision;
        f.record.policy = spec.policy;
        return Verdict::Applied;
    }
    probe::retuned(f, &spec.policy.probes, side);
    f.record.policy = spec.policy;
    if !f.record.may_run() {
        if f.record.round < spec.round && f.record.awaits_restart_in_place() {
            // A requested restart waits for neither the backoff nor the restart budget.
            f.record.retry = None;
        }
        if f.record.round < spec.round && f.record.counts_whole_run() && f.record.hold.is_none() {
            // A requested restart is a new run of the job, with all its attempts.
            f.record.forget_failures();
        }
        if f.record.round < spec.round
            && let Some(job) = &mut f.record.job
        {
            job.prepared_for = None;
        }
        // Only the next start satisfies a restart request, so a running workload keeps its round.
        f.record.round = spec.round;
    }
    Verdict::Applied
}

/// True if `spec` is another revision that does the work which the trial has completed.
fn is_kept_result(record: &NodeRecord, spec: &LogicalNodeSpec) -> bool {
    record.is_completed()
        && record.revision != spec.revision
        && record.job().is_some_and(|job| job.terms.at_once.is_some())
        && (record.is_released() || record.has_machine())
        && record.spec.does_same_work(&spec.spec)
}

pub fn start_candidate(f: &mut NodeUpdate<'_>, spec: LogicalNodeSpec) -> Verdict {
    if f.record.second.is_some() || spec.attempt.ordinal < f.record.next_ordinal() {
        return Verdict::Illegal;
    }
    let begins = EventKind::Stage { from: None, to: StageName::New };
    f.emit(EventKind::Beside(spec.attempt.ordinal, Box::new(begins)));
    let candidate = NodeRecord::fresh(spec, Backoff::default(), f.now);
    f.record.second = Some(Box::new(SurgeAttempt::new(candidate)));
    Verdict::Applied
}

pub fn delete_reappeared(f: &mut NodeUpdate<'_>, returned: Returned) -> Verdict {
    let Returned { spec, lease } = returned;
    let ordinal = spec.attempt.ordinal;
    if f.record.second.is_some() || ordinal >= f.record.attempt.ordinal {
        return Verdict::Illegal;
    }
    f.emit(EventKind::Beside(ordinal, Box::new(EventKind::CameBack(lease.id.to_string()))));
    let mut back = NodeRecord::fresh(spec, Backoff::default(), f.now);
    back.stage = NodeStage::LeaseCreated { lease, endpoint: None, probe_at: None };
    back.deletion = Some(Deletion { reason: DeleteReason::Superseded, since: f.now });
    f.record.second = Some(Box::new(SurgeAttempt::new(back)));
    Verdict::Applied
}

pub fn restart_surge(f: &mut NodeUpdate<'_>, spec: LogicalNodeSpec) -> Verdict {
    if !f.record.is_destroyed() || spec.attempt.ordinal <= f.record.attempt.ordinal {
        return Verdict::Illegal;
    }
    f.emit(EventKind::Stage { from: Some(StageName::Destroyed), to: StageName::New });
    *f.record = successor(f.record, spec, f.now);
    Verdict::Applied
}

/// Makes the candidate the current attempt and marks the old one for deletion in the same change,
/// so that a slot never has two desired attempts.
pub fn promote(f: &mut NodeUpdate<'_>) -> Verdict {
    let Some(mut second) = f.record.second.take_if(|second| second.record.is_live()) else {
        return Verdict::Illegal;
    };
    core::mem::swap(f.record, &mut second.record);
    let old = &mut second.record;
    let (from, to) = (old.attempt.ordinal, f.record.attempt.ordinal);
    f.record.spent = old.spent.max(f.record.spent);
    f.record.left_behind = core::mem::take(&mut old.left_behind);
    f.record.begun = old.begun.or(f.record.begun);
    f.record.restarts = f.record.restarts.saturating_add(old.restarts_once_replaced());
    old.restarts = 0;
    (old.due, old.settled, old.counted) = (None, false, 0);
    f.emit(EventKind::Promoted { from, to });
    if old.is_destroyed() {
        f.record.spent = f.record.spent.max(from);
        return Verdict::Applied;
    }
    old.retry = None;
    old.deletion.get_or_insert(Deletion { reason: DeleteReason::Replaced, since: f.now });
    (second.seen, second.look_at) = (None, None);
    f.record.second = Some(second);
    Verdict::Applied
}

/// Removes a destroyed surge attempt. Its number is never reused.
pub fn retire(f: &mut NodeUpdate<'_>) -> Verdict {
    let Some(second) = f.record.second.take_if(|second| second.record.is_destroyed()) else {
        return Verdict::Illegal;
    };
    let ordinal = second.record.attempt.ordinal;
    f.record.spent = f.record.spent.max(ordinal);
    f.record.restarts = f.record.restarts.saturating_add(second.record.restarts);
    f.emit(EventKind::Beside(ordinal, Box::new(EventKind::Reaped)));
    Verdict::Applied
}

pub fn begin_delete(f: &mut NodeUpdate<'_>, reason: DeleteReason) -> Verdict {
    let now = f.now;
    if f.record.deletion.is_some() {
        return Verdict::Illegal;
    }
    f.record.deletion = Some(Deletion { reason, since: now });
    if f.record.has_commands() && reason != DeleteReason::Failed {
        // One of them may have written to the outputs.
        f.record.job_mut().is_final_before = None;
    }
    if f.record.is_released() {
        // The provider may have given its id to another machine.
        f.enter(NodeStage::New);
    }
    f.record.retry = None;
    if let Some(open) = f.record.ambiguity.as_mut().filter(|open| open.looks > 0) {
        // Cleanup does not wait out the backoff of failed inspections.
        open.look_at = open.look_at.min(now);
    }
    Verdict::Applied
}
