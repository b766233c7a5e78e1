//! The transitions that a pass can decide, and how they change the attempts of a slot.
//!
//! A slot has a current attempt, and at times a surge attempt, which is stored inside the current
//! one's record. An attempt is replaced in one of two ways:
//!
//! - One after the other: [`begin_delete`], the cleanup, and then its [`successor`].
//! - Side by side: [`start_candidate`], [`promote`], the cleanup of the old attempt, and
//!   [`retire`].
//!
//! Either way the slot's history passes to the new record, so that no attempt number is used twice
//! and no attempt that was left behind is forgotten. `advance.rs` has the transitions between
//! stages.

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
    let keeps_failures = record.revision == spec.revision && record.round >= spec.round;
    let mut backoff = if keeps_failures { record.backoff.clone() } else { Backoff::default() };
    // The rules have already waited for this delay.
    backoff.not_before = None;
    let mut next = NodeRecord::fresh(spec, backoff, now);

    // These belong to the slot, and outlive each of its attempts.
    next.second.clone_from(&record.second);
    next.spent = record.spent;
    next.begun = record.begun;
    next.follow(record);
    next.left_behind.clone_from(&record.left_behind);
    next.restarts = record.restarts_once_replaced();
    next.served = record.served && record.revision == next.revision;

    if keeps_failures {
        next.revived.clone_from(&record.revived);
        crash_loop::inherit(&mut next, record);
        next.job = record.job_without_lease();
    }

    next
}

/// Changes what an attempt was asked to be, without replacing it.
///
/// Usually that is its policy and its restart round. The three cases at the top change its spec.
pub fn retune(node: &mut NodeUpdate<'_>, spec: LogicalNodeSpec, side: AttemptSide) -> Verdict {
    // The attempt gets its location. It has never been sent to a provider, so its spec may change.
    if node.record.spec.awaits_place() && spec.spec.is_placed() {
        let before = node.record.clone();
        node.record.spec = spec.spec;
        node.record.follow(&before);
        return Verdict::Applied;
    }

    // The attempt gets its GPUs, before it asks for a lease.
    if matches!(node.record.stage, NodeStage::New) && !spec.spec.assigned_gpus().is_empty() {
        node.record.spec = spec.spec;
        return Verdict::Applied;
    }

    // A completed trial takes the new revision instead of running again.
    if is_kept_result(node.record, &spec) {
        // Its machine is not one that the new spec would rent.
        if !node.record.is_released() {
            node.record.job_mut().release = Release::Due;
        }
        node.record.spec = spec.spec;
        node.record.revision = spec.revision;
        node.record.policy = spec.policy;
        return Verdict::Applied;
    }

    probe::retuned(node, &spec.policy.probes, side);
    node.record.policy = spec.policy;

    // Only the next start satisfies a restart request, so a running workload keeps its round.
    if node.record.may_run() {
        return Verdict::Applied;
    }

    if node.record.round < spec.round {
        prepare_requested_restart(node.record);
    }
    node.record.round = spec.round;
    Verdict::Applied
}

/// Clears what earlier starts have left in the record, for a restart that a user asked for.
fn prepare_requested_restart(record: &mut NodeRecord) {
    // It waits for neither the backoff nor the restart budget.
    if record.awaits_restart_in_place() {
        record.retry = None;
    }

    // For a job it is a new run, with all its attempts and a preparation of its own.
    if record.counts_whole_run() && record.hold.is_none() {
        record.forget_failures();
    }
    if let Some(job) = &mut record.job {
        job.prepared_for = None;
    }
}

/// True if `spec` is another revision that does the work which the trial has completed.
fn is_kept_result(record: &NodeRecord, spec: &LogicalNodeSpec) -> bool {
    record.is_completed()
        && record.revision != spec.revision
        && record.job().is_some_and(|job| job.terms.at_once.is_some())
        && (record.is_released() || record.has_machine())
        && record.spec.does_same_work(&spec.spec)
}

/// Adds a surge attempt beside the current one. A slot has at most one.
pub fn start_candidate(node: &mut NodeUpdate<'_>, spec: LogicalNodeSpec) -> Verdict {
    if node.record.second.is_some() || spec.attempt.ordinal < node.record.next_ordinal() {
        return Verdict::Illegal;
    }

    let begins = EventKind::Stage { from: None, to: StageName::New };
    node.emit(EventKind::Beside(spec.attempt.ordinal, Box::new(begins)));

    let candidate = NodeRecord::fresh(spec, Backoff::default(), node.now);
    node.record.second = Some(Box::new(SurgeAttempt::new(candidate)));
    Verdict::Applied
}

/// Gives the lease of an earlier attempt a record again, as a surge attempt that is being deleted.
/// The ordinary cleanup then destroys it.
pub fn delete_reappeared(node: &mut NodeUpdate<'_>, returned: Returned) -> Verdict {
    let Returned { spec, lease } = returned;
    let ordinal = spec.attempt.ordinal;
    if node.record.second.is_some() || ordinal >= node.record.attempt.ordinal {
        return Verdict::Illegal;
    }

    node.emit(EventKind::Beside(ordinal, Box::new(EventKind::CameBack(lease.id.to_string()))));

    let mut earlier = NodeRecord::fresh(spec, Backoff::default(), node.now);
    earlier.stage = NodeStage::LeaseCreated { lease, endpoint: None, probe_at: None };
    earlier.deletion = Some(Deletion { reason: DeleteReason::Superseded, since: node.now });
    node.record.second = Some(Box::new(SurgeAttempt::new(earlier)));
    Verdict::Applied
}

/// Replaces a destroyed surge attempt with the next candidate.
pub fn restart_surge(node: &mut NodeUpdate<'_>, spec: LogicalNodeSpec) -> Verdict {
    if !node.record.is_destroyed() || spec.attempt.ordinal <= node.record.attempt.ordinal {
        return Verdict::Illegal;
    }

    node.emit(EventKind::Stage { from: Some(StageName::Destroyed), to: StageName::New });
    *node.record = successor(node.record, spec, node.now);
    Verdict::Applied
}

/// Makes the candidate the current attempt and marks the old one for deletion in the same change,
/// so that a slot never has two desired attempts.
pub fn promote(node: &mut NodeUpdate<'_>) -> Verdict {
    let Some(mut second) = node.record.second.take_if(|second| second.record.is_live()) else {
        return Verdict::Illegal;
    };

    core::mem::swap(node.record, &mut second.record);
    let old = &mut second.record;
    let from = old.attempt.ordinal;

    // The slot's history is kept in its current attempt.
    node.record.spent = old.spent.max(node.record.spent);
    node.record.left_behind = core::mem::take(&mut old.left_behind);
    node.record.begun = old.begun.or(node.record.begun);
    node.record.restarts = node.record.restarts.saturating_add(old.restarts_once_replaced());
    old.restarts = 0;

    // These fields are derived, and only for the current attempt.
    (old.due, old.settled, old.counted) = (None, false, 0);
    node.emit(EventKind::Promoted { from, to: node.record.attempt.ordinal });

    // A destroyed attempt needs no cleanup, so only its number is kept.
    if old.is_destroyed() {
        node.record.spent = node.record.spent.max(from);
        return Verdict::Applied;
    }

    old.retry = None;
    old.deletion.get_or_insert(Deletion { reason: DeleteReason::Replaced, since: node.now });
    // These inspections were of the candidate.
    (second.seen, second.look_at) = (None, None);
    node.record.second = Some(second);
    Verdict::Applied
}

/// Removes a destroyed surge attempt. Its number is never reused.
pub fn retire(node: &mut NodeUpdate<'_>) -> Verdict {
    let Some(second) = node.record.second.take_if(|second| second.record.is_destroyed()) else {
        return Verdict::Illegal;
    };

    let ordinal = second.record.attempt.ordinal;
    node.record.spent = node.record.spent.max(ordinal);
    node.record.restarts = node.record.restarts.saturating_add(second.record.restarts);
    node.emit(EventKind::Beside(ordinal, Box::new(EventKind::Reaped)));
    Verdict::Applied
}

/// Marks the attempt for deletion. Later passes stop its workload and destroy its lease.
pub fn begin_delete(node: &mut NodeUpdate<'_>, reason: DeleteReason) -> Verdict {
    if node.record.deletion.is_some() {
        return Verdict::Illegal;
    }
    node.record.deletion = Some(Deletion { reason, since: node.now });

    // A command that a user ran on the machine may have written to the outputs.
    if node.record.has_commands() && reason != DeleteReason::Failed {
        node.record.job_mut().is_final_before = None;
    }

    // The stage still names a lease that is gone. It must not be destroyed again, because the
    // provider may have given its id to another machine.
    if node.record.is_released() {
        node.enter(NodeStage::New);
    }

    // Cleanup does not wait out the backoff of a failed step, or of failed inspections.
    node.record.retry = None;
    if let Some(open) = node.record.ambiguity.as_mut().filter(|open| open.looks > 0) {
        open.look_at = open.look_at.min(node.now);
    }

    Verdict::Applied
}
