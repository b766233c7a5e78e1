//! Folding what a pass decided.

use alloc::{boxed::Box, string::ToString};

use super::{
    EventKind, Returned, StepEnd, Transition, Verdict,
    failure::{classify, crash_loop},
    node_update::{Folding, ambiguity},
    observation::common,
    probe,
};
use crate::{
    desired::LogicalNodeSpec,
    effect::{Certainty, FailureClass, OwnedLease},
    hold::HoldCode,
    id::{LogicalNodeId, ProviderName},
    observed::{
        AttemptSide, Backoff, ClusterState, DeleteReason, Deletion, FailureFacts, LeaseId,
        NodeRecord, NodeStage, Remains, StageName, SurgeAttempt,
    },
    redact::Redacted,
    time::Timestamp,
};

impl ClusterState {
    pub(super) fn fold_decided(
        &mut self,
        slot: &LogicalNodeId,
        transition: Transition,
        now: Timestamp,
    ) -> Verdict {
        if let Transition::Beside(transition) = transition {
            return self.fold_on_side(slot, AttemptSide::Second, *transition, now);
        }
        self.fold_on_side(slot, AttemptSide::Present, transition, now)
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
                self.with_any(slot, now, |f| begin_beside(f, *spec))
            }
            Transition::Promote if side == AttemptSide::Present => {
                self.with_any(slot, now, promote)
            }
            Transition::ComeBack(returned) if side == AttemptSide::Present => {
                self.come_back(slot, *returned, now)
            }
            Transition::Restart(spec) => match side {
                AttemptSide::Present => self.restart(slot, *spec, now),
                AttemptSide::Second => self.with_side(slot, side, now, |f| begin_again(f, *spec)),
            },
            Transition::Reap => match side {
                AttemptSide::Present => self.reap(slot, now),
                AttemptSide::Second => {
                    let verdict = self.with_any(slot, now, retire);
                    self.reaped(&slot.group, now);
                    verdict
                }
            },
            Transition::BeginDelete(reason) => self.with_side(slot, side, now, |f| {
                if f.record.deletion.is_some() {
                    return Verdict::Illegal;
                }
                f.record.deletion = Some(Deletion { reason, since: now });
                f.record.retry = None;
                if let Some(open) = f.record.ambiguity.as_mut().filter(|open| open.looks > 0) {
                    // Cleanup does not wait out the backoff of failed inspections.
                    open.look_at = open.look_at.min(now);
                }
                Verdict::Applied
            }),
            Transition::GiveUp(kind) => self.give_up(slot, side, kind, now),
            Transition::Retune(spec) => {
                let verdict = self.with_side(slot, side, now, |f| retune(f, *spec, side));
                self.heal_mass(&slot.group, now);
                verdict
            }
            Transition::Hold(hold) => self.with_side(slot, side, now, |f| {
                f.tell(EventKind::Held(hold.code, hold.text.clone()));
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

    /// What came back is accounted for from now on, as an attempt that is on its way out.
    fn come_back(&mut self, slot: &LogicalNodeId, returned: Returned, now: Timestamp) -> Verdict {
        let (lease, provider) = (returned.lease.id.clone(), returned.spec.spec.provider.clone());
        let verdict = self.with_any(slot, now, |f| goes_again(f, returned));
        if verdict == Verdict::Applied {
            self.account_for(slot, provider, &lease);
        }
        verdict
    }

    /// `lease` has a record from now on, and is an orphan no more.
    fn account_for(&mut self, slot: &LogicalNodeId, provider: ProviderName, lease: &LeaseId) {
        let Some(state) = self.group_mut(&slot.group) else { return };
        if let Some(owned) = state.orphans.get_mut(&provider) {
            owned.retain(|one| one.lease.id != *lease);
        }
        state.orphans.retain(|_, owned| !owned.is_empty());
        self.tell(slot, EventKind::OrphanGone(provider, lease.to_string()));
    }

    /// A new record takes over what was listed under its identity. The next listing would do the same, but no plan
    /// foresees a listing, and until then the slot would wait for the place that it takes itself (P3).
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
        let own = self.group(&slot.group).and_then(|g| g.made_before(provider, spec.attempt.uuid));
        let own = own.filter(|own| !own.is_other_than(spec.revision));
        let own = own.map(|own| (provider.clone(), own.clone()));
        self.put(NodeRecord::fresh(spec, backoff, now), now);
        self.tell(&slot, EventKind::Stage { from: None, to: StageName::New });
        own.map_or(Verdict::Applied, |(provider, own)| self.adopt(&slot, provider, own, now))
    }

    fn restart(&mut self, slot: &LogicalNodeId, spec: LogicalNodeSpec, now: Timestamp) -> Verdict {
        let Some(record) = self.record(slot) else { return Verdict::Stale };
        if !matches!(record.stage, NodeStage::Destroyed { .. }) {
            return Verdict::Illegal;
        }
        let from = Some(record.stage.name());
        let next = successor(record, spec, now);
        self.put(next, now);
        self.tell(slot, EventKind::Stage { from, to: StageName::New });
        Verdict::Applied
    }

    fn reap(&mut self, slot: &LogicalNodeId, now: Timestamp) -> Verdict {
        if !self.record(slot).is_some_and(|r| r.is_destroyed() && r.second.is_none()) {
            return Verdict::Illegal;
        }
        self.remove(slot);
        self.reaped(&slot.group, now);
        if self.group(&slot.group).is_some_and(|group| group.is_empty()) {
            // A doubt about nodes of which none is left is no doubt any more.
            self.release_group(&slot.group);
        }
        self.tell(slot, EventKind::Reaped);
        Verdict::Applied
    }
}

/// The attempt that follows a destroyed one on its side.
fn successor(record: &NodeRecord, spec: LogicalNodeSpec, now: Timestamp) -> NodeRecord {
    // Another revision or round is a fresh start: what failed before says nothing about it.
    let same = record.revision == spec.revision && record.round >= spec.round;
    let mut backoff = if same { record.backoff.clone() } else { Backoff::default() };
    backoff.not_before = None;
    let mut next = NodeRecord::fresh(spec, backoff, now);
    (next.second, next.spent, next.begun) = (record.second.clone(), record.spent, record.begun);
    next.served = record.served && record.revision == next.revision;
    if same {
        next.revived.clone_from(&record.revived);
        crash_loop::inherit(&mut next, record);
    }
    next
}

fn retune(f: &mut Folding<'_>, spec: LogicalNodeSpec, side: AttemptSide) -> Verdict {
    probe::retuned(f, &spec.policy.probes, side);
    f.record.policy = spec.policy;
    if !f.record.may_run() {
        // What is started from now on is of that round; what runs is of an earlier one.
        f.record.round = spec.round;
    }
    Verdict::Applied
}

fn begin_beside(f: &mut Folding<'_>, spec: LogicalNodeSpec) -> Verdict {
    if f.record.second.is_some() || spec.attempt.ordinal < f.record.next_ordinal() {
        return Verdict::Illegal;
    }
    let begins = EventKind::Stage { from: None, to: StageName::New };
    f.tell(EventKind::Beside(spec.attempt.ordinal, Box::new(begins)));
    let candidate = NodeRecord::fresh(spec, Backoff::default(), f.now);
    f.record.second = Some(Box::new(SurgeAttempt::new(candidate)));
    Verdict::Applied
}

fn goes_again(f: &mut Folding<'_>, returned: Returned) -> Verdict {
    let Returned { spec, lease } = returned;
    let ordinal = spec.attempt.ordinal;
    if f.record.second.is_some() || ordinal >= f.record.attempt.ordinal {
        return Verdict::Illegal;
    }
    f.tell(EventKind::Beside(ordinal, Box::new(EventKind::CameBack(lease.id.to_string()))));
    let mut back = NodeRecord::fresh(spec, Backoff::default(), f.now);
    back.stage = NodeStage::LeaseCreated { lease, endpoint: None, probe_at: None };
    back.deletion = Some(Deletion { reason: DeleteReason::Superseded, since: f.now });
    f.record.second = Some(Box::new(SurgeAttempt::new(back)));
    Verdict::Applied
}

fn begin_again(f: &mut Folding<'_>, spec: LogicalNodeSpec) -> Verdict {
    if !f.record.is_destroyed() || spec.attempt.ordinal <= f.record.attempt.ordinal {
        return Verdict::Illegal;
    }
    f.tell(EventKind::Stage { from: Some(StageName::Destroyed), to: StageName::New });
    *f.record = successor(f.record, spec, f.now);
    Verdict::Applied
}

/// The candidate serves from now on; what served before begins to go in the same instant, so that at no time
/// two attempts of one slot count as wanted.
fn promote(f: &mut Folding<'_>) -> Verdict {
    let Some(mut second) = f.record.second.take_if(|second| second.record.is_live()) else {
        return Verdict::Illegal;
    };
    core::mem::swap(f.record, &mut second.record);
    let old = &mut second.record;
    let (from, to) = (old.attempt.ordinal, f.record.attempt.ordinal);
    f.record.spent = old.spent.max(f.record.spent);
    f.record.begun = old.begun.or(f.record.begun);
    (old.due, old.settled, old.counted) = (None, false, 0);
    f.tell(EventKind::Promoted { from, to });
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

/// Nothing of the second attempt is left: it goes, and its ordinal is never used again.
fn retire(f: &mut Folding<'_>) -> Verdict {
    let Some(second) = f.record.second.take_if(|second| second.record.is_destroyed()) else {
        return Verdict::Illegal;
    };
    let ordinal = second.record.attempt.ordinal;
    f.record.spent = f.record.spent.max(ordinal);
    f.tell(EventKind::Beside(ordinal, Box::new(EventKind::Reaped)));
    Verdict::Applied
}

fn advance(f: &mut Folding<'_>, transition: &Transition) -> Verdict {
    let now = f.now;
    if matches!(transition, Transition::Settle | Transition::Rest) {
        return grow(f, transition);
    }
    match (transition, f.record.stage.clone()) {
        (Transition::Expire, _) => {
            let Some(pending) = f.record.pending.clone() else { return Verdict::Illegal };
            let message = Redacted::new("no answer in time");
            classify::retry_later(f, &message);
            let kind = (FailureClass::TimedOut, Certainty::Ambiguous);
            f.settle_failed(StepEnd::Ambiguous, kind, message);
            f.record.pending = None;
            f.record.ambiguity = Some(Box::new(ambiguity(&pending, now)));
            f.tell(EventKind::Ambiguous(pending.command));
        }
        (Transition::TimeOut, stage) => {
            let (message, remains) = match stage {
                NodeStage::LeaseCreated { lease, .. } => {
                    (Redacted::new("no endpoint became known in time"), Remains::Lease { lease })
                }
                NodeStage::BootstrapRunning { lease, session, .. } => {
                    let said = f.record.said.take().unwrap_or_default();
                    let message = classify::quoting("it did not join in time", &said);
                    (message, Remains::Session { lease, session })
                }
                NodeStage::New
                | NodeStage::LeaseRequested
                | NodeStage::EndpointKnown { .. }
                | NodeStage::SwactorJoined { .. }
                | NodeStage::HandedOff { .. }
                | NodeStage::Dormant { .. }
                | NodeStage::Failed { .. }
                | NodeStage::Destroyed { .. } => return Verdict::Illegal,
            };
            let failure = FailureFacts { at: now, class: FailureClass::TimedOut, message };
            classify::fail(f, failure, remains);
        }
        (Transition::MarkDestroyed, stage) => return mark_destroyed(f, stage),
        _ => return Verdict::Illegal,
    }
    Verdict::Applied
}

/// A node comes on by the time that it ran.
fn grow(f: &mut Folding<'_>, transition: &Transition) -> Verdict {
    let now = f.now;
    let grown = f.goes_on(|stage, _| match (transition, stage) {
        (Transition::Settle, NodeStage::BootstrapRunning { lease, endpoint, session, .. }) => {
            Ok(NodeStage::SwactorJoined { lease, endpoint, session, joined_at: now })
        }
        (Transition::Rest, NodeStage::HandedOff { lease, endpoint, member, .. }) => {
            Ok(NodeStage::Dormant { lease, endpoint, member, completed: None })
        }
        (_, stage) => Err(stage),
    });
    if !grown {
        return Verdict::Illegal;
    }
    if matches!(transition, Transition::Rest) {
        f.record.forget_failures();
    }
    Verdict::Applied
}

fn mark_destroyed(f: &mut Folding<'_>, stage: NodeStage) -> Verdict {
    if f.record.deletion.is_none() || f.record.pending.is_some() {
        return Verdict::Illegal;
    }
    let failure = match stage {
        NodeStage::New => None,
        NodeStage::Failed { failure, remains: Remains::Nothing } => Some(failure),
        NodeStage::LeaseRequested
        | NodeStage::LeaseCreated { .. }
        | NodeStage::EndpointKnown { .. }
        | NodeStage::BootstrapRunning { .. }
        | NodeStage::SwactorJoined { .. }
        | NodeStage::HandedOff { .. }
        | NodeStage::Dormant { .. }
        | NodeStage::Failed { .. }
        | NodeStage::Destroyed { .. } => return Verdict::Illegal,
    };
    f.record.deletion = None;
    f.record.retry = None;
    if f.record.hold.as_ref().is_some_and(|hold| hold.code == HoldCode::CleanupRefused) {
        // Nothing is left to be cleaned up; whether the slot may begin anew is another question.
        f.record.hold = None;
        f.tell(EventKind::Released(HoldCode::CleanupRefused));
        classify::hold_if_used_up(f);
    }
    f.enter(NodeStage::Destroyed { at: f.now, failure });
    Verdict::Applied
}
