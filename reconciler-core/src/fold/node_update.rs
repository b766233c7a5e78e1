//! One record under change: what every fold of a record works on, and the way in to it.
//!
//! What a fact means for the record stands beside, a file for each kind of fact.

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

/// The record under change, and what the change tells.
pub(crate) struct Folding<'a> {
    pub(super) record: &'a mut NodeRecord,
    pub(super) now: Timestamp,
    /// The ordinal of the attempt, if it stands beside the present one.
    beside: Option<AttemptOrdinal>,
    notes: &'a mut Vec<Event>,
    settled: &'a mut Vec<Settlement>,
    /// The hook that completed, or may have.
    pub(super) hooked: Option<HookPoint>,
    /// True where nobody will ask what the change told.
    pub(super) quiet: bool,
    /// The providers on which crash loops are retried.
    pub(super) providers: &'a RetryProviders,
}

impl Folding<'_> {
    /// Moves to `stage`.
    pub(super) fn enter(&mut self, stage: NodeStage) {
        let (from, leased) = (self.record.stage.name(), self.record.stage.lease().is_some());
        self.record.stage = stage;
        self.entered(from, leased);
    }

    /// Moves to what `next` makes of the present stage, whose facts it takes over; false if it gives it back.
    pub(super) fn goes_on(
        &mut self,
        next: impl FnOnce(NodeStage, &NodeRecord) -> Result<NodeStage, NodeStage>,
    ) -> bool {
        let (from, leased) = (self.record.stage.name(), self.record.stage.lease().is_some());
        let present = core::mem::replace(&mut self.record.stage, NodeStage::New);
        let next = next(present, self.record);
        let moved = next.is_ok();
        let (Ok(stage) | Err(stage)) = next;
        // What stood in for the stage owns nothing, and dropping it would keep the next one waiting on the stack.
        core::mem::forget(core::mem::replace(&mut self.record.stage, stage));
        if moved {
            self.entered(from, leased);
        }
        moved
    }

    /// Notes that another stage was entered than `from`, in which there was a lease or not.
    fn entered(&mut self, from: StageName, leased: bool) {
        let (to, emptied) =
            (self.record.stage.name(), leased && self.record.stage.lease().is_none());
        if from != to || emptied {
            self.record.since = self.now;
        }
        if self.record.stage.session().is_none() {
            self.record.health = None;
            self.record.agent = None;
        }
        if from != to {
            self.record.said = None;
            self.tell_with(|| EventKind::Stage { from: Some(from), to });
        }
    }

    /// The step at hand, if there is one, ends without effect because of what happened first.
    pub(super) fn overtaken(&mut self, by: &str) {
        if let Some(kind) = self.record.under_way() {
            self.settle(StepEnd::NoEffect, Redacted::new(by));
            if let ActionKind::Hook(point) = kind {
                // It was cut off, or came to its end unheard.
                self.hooked = Some(point);
            }
        }
        self.record.pending = None;
        self.record.ambiguity = None;
    }

    /// Says how the step at hand ended, if there is one.
    pub(super) fn settle(&mut self, end: StepEnd, message: Redacted) {
        self.settle_as(end, None, message);
    }

    /// Says how the step at hand failed, if there is one.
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

    /// Notes what is worth telling.
    pub(super) fn tell(&mut self, note: EventKind) {
        self.tell_with(|| note);
    }

    fn tell_with(&mut self, note: impl FnOnce() -> EventKind) {
        if self.quiet {
            return;
        }
        let about = || (&self.record.slot).into();
        match self.beside {
            Some(ordinal) => self
                .notes
                .push(Event { about: about(), what: EventKind::Beside(ordinal, Box::new(note())) }),
            None => emplace(self.notes, || Event { about: about(), what: note() }),
        }
    }
}

/// Which attempt of a slot a fact is about.
#[derive(Clone, Copy)]
enum Meant {
    Attempt(AttemptId),
    On(AttemptSide),
}

impl Meant {
    /// Its record and side, if the slot has it.
    fn pick(self, record: &mut NodeRecord) -> Option<(&mut NodeRecord, AttemptSide)> {
        let is = |one: &NodeRecord, side| match self {
            Self::Attempt(attempt) => one.attempt == attempt,
            Self::On(meant) => side == meant,
        };
        if is(record, AttemptSide::Present) {
            return Some((record, AttemptSide::Present));
        }
        let second = &mut record.second.as_mut()?.record;
        is(second, AttemptSide::Second).then_some((second, AttemptSide::Second))
    }
}

impl ClusterState {
    /// Folds into one attempt's record, if the fact is about an attempt that the slot has.
    pub(super) fn with(
        &mut self,
        slot: &LogicalNodeId,
        attempt: AttemptId,
        now: Timestamp,
        fold: impl FnOnce(&mut Folding<'_>) -> Verdict,
    ) -> Verdict {
        self.with_meant(slot, Meant::Attempt(attempt), now, fold)
    }

    /// Folds into the record of the present attempt, whichever that is.
    pub(super) fn with_any(
        &mut self,
        slot: &LogicalNodeId,
        now: Timestamp,
        fold: impl FnOnce(&mut Folding<'_>) -> Verdict,
    ) -> Verdict {
        self.with_side(slot, AttemptSide::Present, now, fold)
    }

    /// Folds into the record on one side, whichever attempt that has.
    pub(super) fn with_side(
        &mut self,
        slot: &LogicalNodeId,
        side: AttemptSide,
        now: Timestamp,
        fold: impl FnOnce(&mut Folding<'_>) -> Verdict,
    ) -> Verdict {
        self.with_meant(slot, Meant::On(side), now, fold)
    }

    fn with_meant(
        &mut self,
        slot: &LogicalNodeId,
        meant: Meant,
        now: Timestamp,
        fold: impl FnOnce(&mut Folding<'_>) -> Verdict,
    ) -> Verdict {
        let mut fold = Some(fold);
        self.reach(slot, meant, now, &mut |f| fold.take().map_or(Verdict::Stale, |fold| fold(f)))
    }

    /// The one way down to a record. The fold stays behind a reference: its fact would be copied at every level.
    fn reach(
        &mut self,
        slot: &LogicalNodeId,
        meant: Meant,
        now: Timestamp,
        fold: &mut dyn FnMut(&mut Folding<'_>) -> Verdict,
    ) -> Verdict {
        let mut verdict = Verdict::Stale;
        let quiet = self.quiet;
        let (mut hooked, mut failing) = (None, None);
        self.change(slot, now, |record, (notes, settled), providers| {
            let Some((record, side)) = meant.pick(record) else { return false };
            let beside = (side == AttemptSide::Second).then_some(record.attempt.ordinal);
            let (before, revision) = (Before::of(record), record.revision);
            let retrying_since = record.retried_cleanup().map(|hold| hold.since);
            let mut folding =
                Folding { record, now, beside, notes, settled, hooked: None, quiet, providers };
            verdict = fold(&mut folding);
            if folding.record.retries.is_some() && verdict == Verdict::Applied {
                crash_loop::end_if_recovered(&mut folding);
            }
            let troubled = folding.record.hold.is_some() || folding.record.retry.is_some();
            if troubled && verdict == Verdict::Applied {
                stalled::review(&mut folding, retrying_since);
            }
            failing = before.turned(folding.record).map(|why| (revision, why));
            hooked = folding.hooked;
            verdict == Verdict::Applied
        });
        if let Some(point) = hooked {
            self.note_hook(slot, point);
        }
        if let Some((revision, why)) = failing {
            self.note_failing(slot, revision, why);
        }
        verdict
    }

    /// An update that a hook completed under has no way back any more (R138).
    fn note_hook(&mut self, slot: &LogicalNodeId, point: HookPoint) {
        let rollout = self.rollouts.get_mut(&slot.group);
        if let Some(rollout) = rollout.filter(|rollout| rollout.hooked.is_none()) {
            rollout.hooked = Some(Hooked { slot: slot.clone(), point });
            self.dirty_rollouts.insert(slot.group.clone());
        }
    }
}

/// The unknown outcome of an effect that was on its way; looked for at once.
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
