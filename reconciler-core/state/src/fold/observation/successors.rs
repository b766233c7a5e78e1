//! Lets a slot take over a node that was started after the backup from which its journal came.

use alloc::sync::Arc;

use crate::{
    fold::Verdict,
    id::LogicalNodeId,
    observed::{AttemptSide, ClusterState, NodeRecord, NodeStage},
    time::{Millis, Timestamp},
};

/// How long an adopted node counts as serving before its probes have passed.
const PROBING_MAX: Millis = Millis::from_secs(60);

#[doc(hidden)]
impl ClusterState {
    /// Ends the attempts of `slot`, whose successor is about to be adopted. One on an unreachable
    /// host is left behind, and the others must be gone. No failure is counted.
    pub fn end_predecessors(&mut self, slot: &LogicalNodeId, now: Timestamp) {
        for side in [AttemptSide::Present, AttemptSide::Second] {
            let attempt = self.record(slot).and_then(|record| record.side(side));
            if attempt.is_none_or(NodeRecord::is_destroyed) {
                continue;
            }
            if self.has_outage(slot, side) {
                let _applied = self.leave_behind(slot, side, now);
                continue;
            }
            let _applied = self.with_side(slot, side, now, |update| {
                update.record.missing_since = None;
                update.record.suspect_since = None;
                update.record.deletion = None;
                update.record.retry = None;
                update.record.hold = None;
                update.enter(NodeStage::Destroyed { at: now, failure: None });
                Verdict::Applied
            });
        }
        self.release_if_plausible(&slot.group);
    }

    /// Notes that the node which `slot` has just adopted may have traffic.
    pub fn expect_ready(&mut self, slot: &LogicalNodeId, now: Timestamp) {
        let adopted = &mut Arc::make_mut(&mut self.conditions).adopted;
        adopted.retain(|_, until| *until > now);
        adopted.insert(slot.clone(), now.after(PROBING_MAX));
    }

    /// True if the node of `slot` is not ready only because it was adopted a moment ago.
    pub fn is_being_adopted(&self, slot: &LogicalNodeId, now: Timestamp) -> bool {
        self.conditions.adopted.get(slot).is_some_and(|until| now < *until)
            && self.record(slot).is_some_and(|record| record.is_live() && !record.is_ready())
    }

    /// True while a table for gateways would lack nodes that serve. They keep the old one meanwhile.
    pub fn is_adopting(&self, now: Timestamp) -> bool {
        self.conditions.adopted.keys().any(|slot| self.is_being_adopted(slot, now))
    }
}
