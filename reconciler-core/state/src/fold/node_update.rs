//! Gives the fold mutable access to one attempt's record, and collects its events and settlements.

use alloc::{boxed::Box, vec::Vec};

use super::{
    Event, EventKind, Settlement, StepEnd,
    fact::Verdict,
    failure::{crash_loop, stalled},
    saga::Before,
};
use crate::{
    desired::HookPoint,
    effect::{ActionKind, Certainty, FailureClass, FailureKind},
    id::{AttemptId, AttemptOrdinal, LogicalNodeId},
    observed::{
        Ambiguity, AttemptSide, ClusterState, Hooked, NodeRecord, NodeStage, Pending,
        RetryProviders, StageName,
    },
    redact::Redacted,
    time::Timestamp,
    util::list::emplace,
};

/// A record that is being changed, with the outputs of the change.
pub(crate) struct NodeUpdate<'a> {
    pub(super) record: &'a mut NodeRecord,
    pub(super) now: Timestamp,
    /// The attempt's number, if it is the surge attempt.
    surge: Option<AttemptOrdinal>,
    events: &'a mut Vec<Event>,
    settled: &'a mut Vec<Settlement>,
    /// The hook that completed, or may have completed.
    pub(super) hooked: Option<HookPoint>,
    /// True in a dry run, which needs no events or settlements.
    pub(super) quiet: bool,
    /// The providers on which crash loops are retried.
    pub(super) providers: &'a RetryProviders,
    /// True for a rank that asks for a machine while another of its group has one.
    pub(super) has_rented_peer: bool,
}

impl NodeUpdate<'_> {
    /// Enters `stage`.
    pub(super) fn enter(&mut self, stage: NodeStage) {
        let (from, leased) = (self.record.stage.name(), self.record.stage.lease().is_some());
        self.record.stage = stage;
        self.entered(from, leased);
    }

    /// Enters the stage that `next` builds from the current one. Returns false if `next` gives the
    /// current stage back as `Err`.
    pub(super) fn advance_with(
        &mut self,
        next: impl FnOnce(NodeStage, &NodeRecord) -> Result<NodeStage, NodeStage>,
    ) -> bool {
        let (from, leased) = (self.record.stage.name(), self.record.stage.lease().is_some());
        let present = core::mem::replace(&mut self.record.stage, NodeStage::New);
        let next = next(present, self.record);
        let moved = next.is_ok();
        let (Ok(stage) | Err(stage)) = next;
        // The placeholder owns nothing. Forgetting it saves a drop and a copy through the stack.
        core::mem::forget(core::mem::replace(&mut self.record.stage, stage));
        if moved {
            self.entered(from, leased);
        }
        moved
    }

    /// Updates the record after leaving the stage `from`. `leased` is true if that stage had a
    /// lease.
    fn entered(&mut self, from: StageName, leased: bool) {
        let (to, emptied) =
            (self.record.stage.name(), leased && self.record.stage.lease().is_none());
        if emptied {
            self.record.job = self.record.job_without_lease();
        } else if !leased
            && self.record.stage.lease().is_some()
            && let Some(job) = &mut self.record.job
        {
            job.leased_at = Some(self.now);
        }
        if from != to || emptied {
            self.record.since = self.now;
        }
        if self.record.stage.session().is_none() {
            self.record.health = None;
            self.record.agent = None;
        }
        if from != to {
            self.record.said = None;
            self.emit_with(|| EventKind::Stage { from: Some(from), to });
        }
    }

    /// Ends the open step, if any, without effect, because the event `by` came first.
    pub(super) fn preempt(&mut self, by: &str) {
        if let Some(kind) = self.record.under_way() {
            self.settle(StepEnd::NoEffect, Redacted::new(by));
            if let ActionKind::Hook(point) = kind {
                // The hook was interrupted, or finished without a report.
                self.hooked = Some(point);
            }
        }
        self.record.pending = None;
        self.record.ambiguity = None;
    }

    /// Records how the open step ended, if there is one.
    pub(super) fn settle(&mut self, end: StepEnd, message: Redacted) {
        self.settle_as(end, None, message);
    }

    /// Records how the open step failed, if there is one.
    pub(super) fn settle_failed(
        &mut self,
        end: StepEnd,
        (class, certainty): (FailureClass, Certainty),
        message: Redacted,
    ) {
        self.settle_as(end, Some(FailureKind { class, certainty }), message);
    }

    #[inline]
    fn settle_as(&mut self, end: StepEnd, failure: Option<FailureKind>, message: Redacted) {
        let step = match (&self.record.pending, &self.record.ambiguity) {
            (Some(p), _) => p.step,
            (None, Some(a)) => a.step,
            (None, None) => return,
        };
        if self.quiet {
            return;
        }
        emplace(self.settled, || Settlement { step, end, failure, message });
    }

    /// Emits an event about this attempt.
    pub(super) fn emit(&mut self, event: EventKind) {
        self.emit_with(|| event);
    }

    fn emit_with(&mut self, event: impl FnOnce() -> EventKind) {
        if self.quiet {
            return;
        }
        let about = || (&self.record.slot).into();
        match self.surge {
            Some(ordinal) => self.events.push(Event {
                about: about(),
                what: EventKind::Beside(ordinal, Box::new(event())),
            }),
            None => emplace(self.events, || Event { about: about(), what: event() }),
        }
    }
}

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

/// Turns an effect in flight into an unknown outcome that is due for inspection now.
pub(super) fn ambiguity(pending: &Pending, now: Timestamp) -> Ambiguity {
    Ambiguity {
        operation: pending.operation,
        step: pending.step,
        command: pending.command,
        since: now,
        first_miss: None,
        looks: 0,
        look_at: now,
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
