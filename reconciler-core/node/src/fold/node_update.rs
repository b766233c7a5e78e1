//! Gives the fold mutable access to one attempt's record, and collects its events and settlements.

use crate::{
    desired::HookPoint,
    effect::{ActionKind, Certainty, FailureClass, FailureKind},
    id::AttemptOrdinal,
    record::{
        Ambiguity, Event, EventKind, NodeRecord, NodeStage, Pending, RetryProviders, Settlement,
        StageName, StepEnd,
    },
    redact::Redacted,
    time::Timestamp,
    util::list::emplace,
};
use alloc::{boxed::Box, vec::Vec};

/// A record that is being changed, with the outputs of the change.
pub struct NodeUpdate<'a> {
    pub record: &'a mut NodeRecord,
    pub now: Timestamp,
    /// The attempt's number, if it is the surge attempt.
    pub surge: Option<AttemptOrdinal>,
    pub events: &'a mut Vec<Event>,
    pub settled: &'a mut Vec<Settlement>,
    /// The hook that completed, or may have completed.
    pub hooked: Option<HookPoint>,
    /// True in a dry run, which needs no events or settlements.
    pub quiet: bool,
    /// The providers on which crash loops are retried.
    pub providers: &'a RetryProviders,
    /// True for a rank that asks for a machine while another of its group has one.
    pub has_rented_peer: bool,
}

impl NodeUpdate<'_> {
    /// Enters `stage`.
    pub fn enter(&mut self, stage: NodeStage) {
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
    pub fn settle(&mut self, end: StepEnd, message: Redacted) {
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
    pub fn emit(&mut self, event: EventKind) {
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

/// Turns an effect in flight into an unknown outcome that is due for inspection now.
pub fn ambiguity(pending: &Pending, now: Timestamp) -> Ambiguity {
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
