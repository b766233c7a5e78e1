//! Folds the transitions that a pass decided. They change records and call no provider.
//!
//! This file finds the attempt that a transition is for, and handles those that add or remove a
//! slot's record. The changes within one record are in `reconciler-node`.
//!
//! The rules have already decided whether a transition should happen. The fold checks only that the
//! record is in a state to take it, and returns `Illegal` otherwise.

use crate::{
    desired::LogicalNodeSpec,
    effect::OwnedLease,
    fold::{EventKind, Returned, Transition, Verdict},
    hold::Hold,
    id::{LogicalNodeId, ProviderName},
    observed::{AttemptSide, Backoff, ClusterState, LeaseId, NodeRecord, NodeStage, StageName},
    time::Timestamp,
};
use alloc::{boxed::Box, string::ToString as _};
use reconciler_node::fold::{
    advance::advance,
    node_update::NodeUpdate,
    observation::common,
    transition::{
        begin_delete, delete_reappeared, promote, restart_surge, retire, retune, start_candidate,
        successor,
    },
};

impl ClusterState {
    /// Applies `transition` to the slot's current attempt, or with `Beside` to its surge attempt.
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

        // The transition may have put an attempt on an unreachable host, or made room to clean up
        // one that was left behind.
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
            Transition::Insert(spec) if side == AttemptSide::Present => self.insert(*spec, now),
            Transition::Candidate(spec) if side == AttemptSide::Present => {
                self.with_current(slot, now, |node| start_candidate(node, *spec))
            }
            Transition::Promote if side == AttemptSide::Present => {
                self.with_current(slot, now, promote)
            }
            Transition::ComeBack(returned) if side == AttemptSide::Present => {
                self.record_reappeared(slot, *returned, now)
            }
            // Those four concern the slot as a whole, and a surge attempt has no surge attempt.
            Transition::Insert(_)
            | Transition::Candidate(_)
            | Transition::Promote
            | Transition::ComeBack(_)
            | Transition::Beside(_) => Verdict::Illegal,

            Transition::Restart(spec) if side == AttemptSide::Present => {
                self.restart(slot, *spec, now)
            }
            Transition::Restart(spec) => {
                self.with_side(slot, side, now, |node| restart_surge(node, *spec))
            }
            Transition::Reap if side == AttemptSide::Present => self.reap(slot, now),
            Transition::Reap => {
                // The surge attempt is stored in the current one, so it is removed from there.
                let verdict = self.with_current(slot, now, retire);
                self.reaped(&slot.group, now);
                verdict
            }

            Transition::BeginDelete(reason) => {
                self.with_side(slot, side, now, |node| begin_delete(node, reason))
            }
            Transition::GiveUp(kind) => self.give_up(slot, side, kind, now),
            Transition::Retune(spec) => {
                let verdict = self.with_side(slot, side, now, |node| retune(node, *spec, side));

                // The new policy may have dropped the failing probe that the group is held for.
                self.reset_breaker(&slot.group, now);
                verdict
            }
            Transition::Hold(hold) => self.with_side(slot, side, now, |node| set_hold(node, hold)),

            // Nothing can be cleaned up on an unreachable host, so the slot goes on without it.
            Transition::TimeOut if self.has_outage(slot, side) => {
                self.leave_behind(slot, side, now)
            }
            Transition::Settle
            | Transition::Rest
            | Transition::Expire
            | Transition::TimeOut
            | Transition::MarkDestroyed => {
                self.with_side(slot, side, now, |node| advance(node, &transition))
            }
        }
    }

    /// Records a reappeared resource as an attempt that is being deleted.
    fn record_reappeared(
        &mut self,
        slot: &LogicalNodeId,
        returned: Returned,
        now: Timestamp,
    ) -> Verdict {
        let lease = returned.lease.id.clone();
        let provider = returned.spec.spec.provider.clone();

        let verdict = self.with_current(slot, now, |node| delete_reappeared(node, returned));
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

        if let Some(orphans) = state.orphans.get_mut(&provider) {
            orphans.retain(|orphan| orphan.lease.id != *lease);
        }
        state.orphans.retain(|_, orphans| !orphans.is_empty());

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
        self.with_side(slot, AttemptSide::Present, now, |node| {
            common::found(node, own.lease, own.endpoint, own.workload)
        })
    }

    /// Gives a desired slot its first record.
    fn insert(&mut self, spec: LogicalNodeSpec, now: Timestamp) -> Verdict {
        if self.record(&spec.slot).is_some() {
            return Verdict::Illegal;
        }

        // Attempt ids are derived, so a lease that the journal has forgotten can have this one's
        // id.
        let slot = spec.slot.clone();
        let provider = &spec.spec.provider;
        let orphan = self
            .group(&slot.group)
            .and_then(|group| group.adoptable_orphan(provider, spec.attempt.uuid))
            .filter(|orphan| !orphan.is_other_than(spec.revision))
            .map(|orphan| (provider.clone(), orphan.clone()));

        self.put(NodeRecord::fresh(spec, Backoff::default(), now), now);
        self.emit(&slot, EventKind::Stage { from: None, to: StageName::New });

        let Some((provider, orphan)) = orphan else { return Verdict::Applied };
        self.adopt(&slot, provider, orphan, now)
    }

    /// Replaces the record of a destroyed attempt with that of the slot's next one.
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

    /// Removes the record of a slot that has no attempt left.
    fn reap(&mut self, slot: &LogicalNodeId, now: Timestamp) -> Verdict {
        let Some(record) = self.record(slot) else { return Verdict::Illegal };
        if !record.is_destroyed() || record.second.is_some() {
            return Verdict::Illegal;
        }

        self.remove(slot);
        // A listing that was requested before now may still show the slot's lease.
        self.reaped(&slot.group, now);

        // A hold on a group without nodes has no purpose.
        if self.group(&slot.group).is_some_and(|group| group.is_empty()) {
            self.release_group(&slot.group);
        }

        self.emit(slot, EventKind::Reaped);
        Verdict::Applied
    }
}

fn set_hold(node: &mut NodeUpdate<'_>, hold: Hold) -> Verdict {
    node.emit(EventKind::Held(hold.code, hold.text.clone()));
    node.record.hold = Some(Box::new(hold));
    Verdict::Applied
}
