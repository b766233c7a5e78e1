//! Folds the transitions that a pass decided.

use alloc::{boxed::Box, string::ToString};

use super::{
    EventKind, Returned, Transition, Verdict, advance::advance, failure::crash_loop,
    node_update::NodeUpdate, observation::common, probe,
};
use crate::{
    desired::LogicalNodeSpec,
    effect::OwnedLease,
    id::{LogicalNodeId, ProviderName},
    observed::{
        AttemptSide, Backoff, ClusterState, DeleteReason, Deletion, LeaseId, NodeRecord, NodeStage,
        StageName, SurgeAttempt, node::job::Release,
    },
    time::Timestamp,
};

impl ClusterState {
    pub(super) fn fold_decided(
        &mut self,
        slot: &LogicalNodeId,
        transition: Transition,
        now: Timestamp,
    ) -> Verdict {
        let verdict = if let Transition::Beside(transition) = transition {
            self.fold_on_side(slot, AttemptSide::Second, *transition, now)
        } else {
            self.fold_on_side(slot, AttemptSide::Present, transition, now)
        };
        if !self.outages.is_empty() {
            self.follow_outages(slot, now);
        }
        verdict
    }

    fn fold_on_side(
        &mut self,
        slot: &LogicalNodeId,
        side: AttemptSide,
        transition: Transition,
        now: Timestamp,
    ) -> Verdict {
        match transition {
            Transition::Insert(spec) if side == AttemptSide::Present => {
                self.insert(*spec, Backoff::default(), now)
            }
            Transition::Candidate(spec) if side == AttemptSide::Present => {
                self.with_current(slot, now, |f| start_candidate(f, *spec))
            }
            Transition::Promote if side == AttemptSide::Present => {
                self.with_current(slot, now, promote)
            }
            Transition::ComeBack(returned) if side == AttemptSide::Present => {
                self.record_reappeared(slot, *returned, now)
            }
            Transition::Restart(spec) => match side {
                AttemptSide::Present => self.restart(slot, *spec, now),
                AttemptSide::Second => self.with_side(slot, side, now, |f| restart_surge(f, *spec)),
            },
            Transition::Reap => match side {
                AttemptSide::Present => self.reap(slot, now),
                AttemptSide::Second => {
                    let verdict = self.with_current(slot, now, retire);
                    self.reaped(&slot.group, now);
                    verdict
                }
            },
            Transition::BeginDelete(reason) => {
                self.with_side(slot, side, now, |f| begin_delete(f, reason))
            }
            Transition::TimeOut if self.has_outage(slot, side) => {
                self.leave_behind(slot, side, now)
            }
            Transition::GiveUp(kind) => self.give_up(slot, side, kind, now),
            Transition::Retune(spec) => {
                let verdict = self.with_side(slot, side, now, |f| retune(f, *spec, side));
                self.reset_breaker(&slot.group, now);
                verdict
            }
            Transition::Hold(hold) => self.with_side(slot, side, now, |f| {
                f.emit(EventKind::Held(hold.code, hold.text.clone()));
                f.record.hold = Some(Box::new(hold));
                Verdict::Applied
            }),
            Transition::Settle
            | Transition::Rest
            | Transition::Expire
            | Transition::TimeOut
            | Transition::MarkDestroyed => {
                self.with_side(slot, side, now, |f| advance(f, &transition))
            }
            Transition::Insert(_)
            | Transition::Candidate(_)
            | Transition::Promote
            | Transition::ComeBack(_)
            | Transition::Beside(_) => Verdict::Illegal,
        }
    }

    /// Records a reappeared resource as an attempt that is being deleted.
    fn record_reappeared(
        &mut self,
        slot: &LogicalNodeId,
        returned: Returned,
        now: Timestamp,
    ) -> Verdict {
        let (lease, provider) = (returned.lease.id.clone(), returned.spec.spec.provider.clone());
        let verdict = self.with_current(slot, now, |f| delete_reappeared(f, returned));
        if verdict == Verdict::Applied {
            self.account_for(slot, provider, &lease);
        }
        verdict
    }

    /// Removes `lease` from the orphans, now that it has a record.
    pub(super) fn account_for(
        &mut self,
        slot: &LogicalNodeId,
        provider: ProviderName,
        lease: &LeaseId,
    ) {
        let Some(state) = self.group_mut(&slot.group) else { return };
        if let Some(owned) = state.orphans.get_mut(&provider) {
            owned.retain(|one| one.lease.id != *lease);
        }
        state.orphans.retain(|_, owned| !owned.is_empty());
        self.emit(slot, EventKind::OrphanGone(provider, lease.to_string()));
    }

    /// Lets a new record adopt the orphan that has its id. The next listing would do the same, but
    /// a plan cannot predict listings, and until then its own resource would block the slot.
    fn adopt(
        &mut self,
        slot: &LogicalNodeId,
        provider: ProviderName,
        own: OwnedLease,
        now: Timestamp,
    ) -> Verdict {
        self.account_for(slot, provider, &own.lease.id);
        self.with_side(slot, AttemptSide::Present, now, |f| {
            common::found(f, own.lease, own.endpoint, own.workload)
        })
    }

    fn insert(&mut self, spec: LogicalNodeSpec, backoff: Backoff, now: Timestamp) -> Verdict {
        if self.record(&spec.slot).is_some() {
            return Verdict::Illegal;
        }
        let slot = spec.slot.clone();
        let provider = &spec.spec.provider;
        let own =
            self.group(&slot.group).and_then(|g| g.adoptable_orphan(provider, spec.attempt.uuid));
        let own = own.filter(|own| !own.is_other_than(spec.revision));
        let own = own.map(|own| (provider.clone(), own.clone()));
        self.put(NodeRecord::fresh(spec, backoff, now), now);
        self.emit(&slot, EventKind::Stage { from: None, to: StageName::New });
        own.map_or(Verdict::Applied, |(provider, own)| self.adopt(&slot, provider, own, now))
    }

    pub(super) fn restart(
        &mut self,
        slot: &LogicalNodeId,
        spec: LogicalNodeSpec,
        now: Timestamp,
    ) -> Verdict {
        let Some(record) = self.record(slot) else { return Verdict::Stale };
        if !matches!(record.stage, NodeStage::Destroyed { .. }) {
            return Verdict::Illegal;
        }
        let from = Some(record.stage.name());
        let next = successor(record, spec, now);
        self.put(next, now);
        self.emit(slot, EventKind::Stage { from, to: StageName::New });
        Verdict::Applied
    }

    fn reap(&mut self, slot: &LogicalNodeId, now: Timestamp) -> Verdict {
        if !self.record(slot).is_some_and(|r| r.is_destroyed() && r.second.is_none()) {
            return Verdict::Illegal;
        }
        self.remove(slot);
        self.reaped(&slot.group, now);
        if self.group(&slot.group).is_some_and(|group| group.is_empty()) {
            // A hold on a group without nodes has no purpose.
            self.release_group(&slot.group);
        }
        self.emit(slot, EventKind::Reaped);
        Verdict::Applied
    }
}

/// The attempt that follows a destroyed one.
fn successor(record: &NodeRecord, spec: LogicalNodeSpec, now: Timestamp) -> NodeRecord {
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

fn retune(f: &mut NodeUpdate<'_>, spec: LogicalNodeSpec, side: AttemptSide) -> Verdict {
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

fn start_candidate(f: &mut NodeUpdate<'_>, spec: LogicalNodeSpec) -> Verdict {
    if f.record.second.is_some() || spec.attempt.ordinal < f.record.next_ordinal() {
        return Verdict::Illegal;
    }
    let begins = EventKind::Stage { from: None, to: StageName::New };
    f.emit(EventKind::Beside(spec.attempt.ordinal, Box::new(begins)));
    let candidate = NodeRecord::fresh(spec, Backoff::default(), f.now);
    f.record.second = Some(Box::new(SurgeAttempt::new(candidate)));
    Verdict::Applied
}

fn delete_reappeared(f: &mut NodeUpdate<'_>, returned: Returned) -> Verdict {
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

fn restart_surge(f: &mut NodeUpdate<'_>, spec: LogicalNodeSpec) -> Verdict {
    if !f.record.is_destroyed() || spec.attempt.ordinal <= f.record.attempt.ordinal {
        return Verdict::Illegal;
    }
    f.emit(EventKind::Stage { from: Some(StageName::Destroyed), to: StageName::New });
    *f.record = successor(f.record, spec, f.now);
    Verdict::Applied
}

/// Makes the candidate the current attempt and marks the old one for deletion in the same change,
/// so that a slot never has two desired attempts.
fn promote(f: &mut NodeUpdate<'_>) -> Verdict {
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
fn retire(f: &mut NodeUpdate<'_>) -> Verdict {
    let Some(second) = f.record.second.take_if(|second| second.record.is_destroyed()) else {
        return Verdict::Illegal;
    };
    let ordinal = second.record.attempt.ordinal;
    f.record.spent = f.record.spent.max(ordinal);
    f.record.restarts = f.record.restarts.saturating_add(second.record.restarts);
    f.emit(EventKind::Beside(ordinal, Box::new(EventKind::Reaped)));
    Verdict::Applied
}

pub(super) fn begin_delete(f: &mut NodeUpdate<'_>, reason: DeleteReason) -> Verdict {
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
