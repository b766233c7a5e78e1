//! The single path from a fact to the record that it changes.

use crate::{
    desired::HookPoint,
    fold::{Verdict, saga::Before},
    id::{AttemptId, LogicalNodeId},
    observed::{AttemptSide, ClusterState, Hooked, NodeRecord, NodeStage},
    time::Timestamp,
};
use reconciler_node::fold::{
    failure::{crash_loop, stalled},
    node_update::NodeUpdate,
};

/// Selects the attempt of a slot that a fact is about.
#[derive(Clone, Copy)]
enum Selector {
    Attempt(AttemptId),
    On(AttemptSide),
}

impl Selector {
    /// The selected record and its side, if the slot has it.
    fn pick(self, record: &mut NodeRecord) -> Option<(&mut NodeRecord, AttemptSide)> {
        let is = |one: &NodeRecord, side| match self {
            Self::Attempt(attempt) => one.attempt == attempt,
            Self::On(selector) => side == selector,
        };
        if is(record, AttemptSide::Present) {
            return Some((record, AttemptSide::Present));
        }
        let second = &mut record.second.as_mut()?.record;
        is(second, AttemptSide::Second).then_some((second, AttemptSide::Second))
    }
}

impl ClusterState {
    /// Runs `fold` on the record of `attempt`. Returns `Stale` if the slot has no such attempt.
    pub(super) fn with(
        &mut self,
        slot: &LogicalNodeId,
        attempt: AttemptId,
        now: Timestamp,
        fold: impl FnOnce(&mut NodeUpdate<'_>) -> Verdict,
    ) -> Verdict {
        self.with_selected(slot, Selector::Attempt(attempt), now, fold)
    }

    /// Runs `fold` on the record of the current attempt.
    pub(super) fn with_current(
        &mut self,
        slot: &LogicalNodeId,
        now: Timestamp,
        fold: impl FnOnce(&mut NodeUpdate<'_>) -> Verdict,
    ) -> Verdict {
        self.with_side(slot, AttemptSide::Present, now, fold)
    }

    /// Runs `fold` on the record on `side`.
    pub(super) fn with_side(
        &mut self,
        slot: &LogicalNodeId,
        side: AttemptSide,
        now: Timestamp,
        fold: impl FnOnce(&mut NodeUpdate<'_>) -> Verdict,
    ) -> Verdict {
        self.with_selected(slot, Selector::On(side), now, fold)
    }

    fn with_selected(
        &mut self,
        slot: &LogicalNodeId,
        selector: Selector,
        now: Timestamp,
        fold: impl FnOnce(&mut NodeUpdate<'_>) -> Verdict,
    ) -> Verdict {
        let mut fold = Some(fold);
        self.reach(slot, selector, now, &mut |f| fold.take().map_or(Verdict::Stale, |fold| fold(f)))
    }

    /// The single path to a record. `fold` is passed by reference to avoid copying its fact at each
    /// level.
    fn reach(
        &mut self,
        slot: &LogicalNodeId,
        selector: Selector,
        now: Timestamp,
        fold: &mut dyn FnMut(&mut NodeUpdate<'_>) -> Verdict,
    ) -> Verdict {
        let mut verdict = Verdict::Stale;
        let quiet = self.quiet;
        let (mut hooked, mut failing) = (None, None);
        let has_rented_peer = !quiet && self.has_rented_peer(slot);
        self.change(slot, now, |record, (events, settled), providers| {
            let Some((record, side)) = selector.pick(record) else { return false };
            let surge = (side == AttemptSide::Second).then_some(record.attempt.ordinal);
            let (before, revision) = (Before::of(record), record.revision);
            let retrying_since = record.retried_cleanup().map(|hold| hold.since);
            let mut folding = NodeUpdate {
                record,
                now,
                surge,
                events,
                settled,
                hooked: None,
                quiet,
                providers,
                has_rented_peer,
            };
            verdict = fold(&mut folding);
            if folding.record.retries.is_some() && verdict == Verdict::Applied {
                crash_loop::end_if_recovered(&mut folding);
            }
            let troubled = folding.record.hold.is_some() || folding.record.retry.is_some();
            if troubled && verdict == Verdict::Applied {
                stalled::review(&mut folding, retrying_since);
            }
            failing = before.rollback_reason(folding.record).map(|why| (revision, why));
            hooked = folding.hooked;
            verdict == Verdict::Applied
        });
        if let Some(point) = hooked {
            self.record_hook(slot, point);
        }
        if let Some((revision, why)) = failing {
            self.record_update_failure(slot, revision, why);
        }
        verdict
    }

    /// Records that a hook ran during an update, which rules out an automatic rollback.
    fn record_hook(&mut self, slot: &LogicalNodeId, point: HookPoint) {
        let rollout = self.rollouts.get_mut(&slot.group);
        if let Some(rollout) = rollout.filter(|rollout| rollout.hooked.is_none()) {
            rollout.hooked = Some(Hooked { slot: slot.clone(), point });
            self.dirty_rollouts.insert(slot.group.clone());
        }
    }
}

impl ClusterState {
    fn has_rented_peer(&self, slot: &LogicalNodeId) -> bool {
        let asks = |record: &NodeRecord| {
            matches!(record.stage, NodeStage::LeaseRequested) && record.spec.is_together()
        };
        !self.prices().providers.is_empty()
            && self.record(slot).is_some_and(|record| asks(record))
            && self
                .group(&slot.group)
                .is_some_and(|group| group.records().any(|peer| peer.stage.lease().is_some()))
    }
}
