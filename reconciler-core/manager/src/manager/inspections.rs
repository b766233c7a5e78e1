//! Tracks the inspections that a manager needs or awaits, at most one for each attempt.

use alloc::{collections::BTreeMap, vec::Vec};

use super::request::{Request, Task};
use crate::{
    effect::{EffectReport, Inspection},
    fold::Fact,
    id::{AttemptId, LogicalNodeId, StepId},
    limits,
    observed::NodeRecord,
    passes::Passes,
    redact::Redacted,
    time::{Millis, Timestamp},
};

#[derive(Clone, Debug, Default)]
pub(super) struct Inspections(BTreeMap<(LogicalNodeId, AttemptId), Open>);

#[derive(Clone, Debug, Default)]
struct Open {
    /// The request's step and deadline, once the caller has it.
    sent: Option<(StepId, Timestamp)>,
    /// The result of the command that this inspection checks. The fold takes both together.
    checks: Option<EffectReport>,
}

impl Inspections {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The earliest deadline.
    pub(super) fn next_due(&self) -> Option<Timestamp> {
        self.0.values().filter_map(|open| open.sent).map(|(_, deadline)| deadline).min()
    }

    /// Asks for an inspection, unless the attempt already has one.
    pub(super) fn add(&mut self, slot: LogicalNodeId, attempt: AttemptId) {
        self.0.entry((slot, attempt)).or_default();
    }

    /// Asks for an inspection of each attempt of `record` that may own a lease.
    pub(super) fn add_idle(&mut self, record: &NodeRecord) {
        // A command in flight gets its own inspection, and the rules time those of an unknown outcome.
        for node in record.attempts().filter(|node| node.may_own() && !node.is_open()) {
            self.add(node.slot.clone(), node.attempt);
        }
    }

    /// Holds back the result of a command until an inspection has checked it.
    pub(super) fn add_check(&mut self, report: EffectReport) {
        let open = self.0.entry((report.slot.clone(), report.attempt)).or_default();
        open.checks.get_or_insert(report);
    }

    /// Gives up an inspection, because a command is about to make its answer out of date.
    pub(super) fn cancel(&mut self, slot: &LogicalNodeId, attempt: AttemptId) {
        self.0.remove(&(slot.clone(), attempt));
    }

    /// Appends the inspections that the caller does not have yet to `requests`.
    pub(super) fn send(
        &mut self,
        passes: &mut Passes,
        requests: &mut Vec<Request>,
        now: Timestamp,
    ) {
        self.0.retain(|(slot, attempt), _| passes.node(slot, *attempt).is_some());

        for ((slot, attempt), open) in self.0.iter_mut().filter(|(_, open)| open.sent.is_none()) {
            let step = passes.next_step();
            let Some(node) = passes.node(slot, *attempt) else { continue };

            open.sent = Some((step, now.after(limits::EFFECT_TIMEOUT)));
            requests.push(Request::new(node, step, Task::Inspect(node.lease().cloned())));
        }
    }

    /// Folds the answer to `request`, unless that was answered, cancelled or timed out before.
    pub(super) fn answer(
        &mut self,
        passes: &mut Passes,
        request: &Request,
        inspection: Inspection,
        now: Timestamp,
    ) {
        let key = (request.slot.clone(), request.attempt);
        let sent = self.0.get(&key).and_then(|open| open.sent);
        if sent.map(|(step, _)| step) != Some(request.step) {
            return;
        }

        if let Some(open) = self.0.remove(&key) {
            open.fold(passes, key, inspection, now);
        }
    }

    /// Counts the inspections whose time is up as failed.
    pub(super) fn expire(&mut self, passes: &mut Passes, now: Timestamp) {
        let overdue = self.0.extract_if(.., |(slot, attempt), open| {
            // The result that an inspection holds back must be folded before its command times out.
            // It may have the id of a new lease.
            let pending = passes.node(slot, *attempt).and_then(|node| node.pending.as_ref());
            let is_command_late = pending.is_some_and(|pending| pending.deadline <= now);

            is_command_late || open.sent.is_some_and(|(_, deadline)| deadline <= now)
        });

        for (key, open) in overdue.collect::<Vec<_>>() {
            let why = Redacted::new("the inspection was not answered in time");
            open.fold(passes, key, Inspection::Unknown { why }, now);
        }
    }
}

impl Open {
    fn fold(
        self,
        passes: &mut Passes,
        (slot, attempt): (LogicalNodeId, AttemptId),
        inspection: Inspection,
        now: Timestamp,
    ) {
        let fact = if let Some(report) = self.checks {
            Fact::Reported(EffectReport { look: Some(inspection), ..report })
        } else {
            // No command has run since the request, or it would have cancelled this inspection.
            let idle = passes.node(&slot, attempt).and_then(NodeRecord::idle_before);
            Fact::Looked { slot, attempt, look: inspection, visibility: Millis::ZERO, idle }
        };

        passes.fold(fact, now);
    }
}
