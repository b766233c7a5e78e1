//! Folds the transitions that a pass decided.

use crate::{
    desired::LogicalNodeSpec,
    effect::OwnedLease,
    fold::{EventKind, Returned, Transition, Verdict},
    id::{LogicalNodeId, ProviderName},
    observed::{AttemptSide, Backoff, ClusterState, LeaseId, NodeRecord, NodeStage, StageName},
    time::Timestamp,
};
use alloc::{boxed::Box, string::ToString as _};
use reconciler_node::fold::{
    advance::advance,
    observation::common,
    transition::{
        begin_delete, delete_reappeared, promote, restart_surge, retire, retune, start_candidate,
        successor,
    },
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
