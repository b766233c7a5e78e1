//! Folds the result of an effect into the record that awaits it.
//!
//! `reconciler-node` decides what the result means for that record. This file adds what reaches
//! further: a rate limit pauses the whole provider, and the group's circuit breaker may be
//! released.

use crate::{
    effect::{EffectFailure, EffectOutcome, EffectReport, FailureClass, Inspection},
    fold::{EventKind, Verdict},
    id::{AttemptId, LogicalNodeId},
    limits,
    observed::{ClusterState, Pending},
    time::{Millis, Timestamp},
};
use reconciler_node::fold::{
    effect_result::{fold_outcome, verified},
    node_update::NodeUpdate,
    observation::inspection,
    session::fold_dispatched,
};

impl ClusterState {
    pub(super) fn fold_report(&mut self, mut report: EffectReport, now: Timestamp) -> Verdict {
        let EffectReport { step, ref slot, attempt, command, result, look: ref mut inspection } =
            report;

        // A rate limit without a delay refuses only this request, so the provider is not paused.
        let pause = match &result {
            Err(EffectFailure { class: FailureClass::RateLimited { retry_after }, .. }) => {
                Some(*retry_after).filter(|length| *length != Millis::ZERO)
            }
            Ok(_) | Err(_) => None,
        };

        let verdict = self
            .with(slot, attempt, now, |node| fold_outcome(node, step, command, result, inspection));

        // A stale report pauses nothing.
        if let (Verdict::Applied, Some(length)) = (verdict, pause) {
            self.pause_provider(slot, attempt, now.after(length.min(limits::PAUSE_MAX)));
        }
        self.reset_breaker(&slot.group, now);

        verdict
    }

    /// Folds the dispatch and the success of a step in one record change, for a dry run. A
    /// destroyed lease is assumed to be gone.
    #[doc(hidden)]
    pub fn fold_predicted(
        &mut self,
        slot: &LogicalNodeId,
        attempt: AttemptId,
        pending: &Pending,
        outcome: EffectOutcome,
        now: Timestamp,
    ) -> Verdict {
        self.with(slot, attempt, now, |node| succeed(node, pending, outcome))
    }

    /// Delays the steps of all nodes at the attempt's provider. A longer pause is not shortened.
    fn pause_provider(&mut self, slot: &LogicalNodeId, attempt: AttemptId, until: Timestamp) {
        let record = self.record(slot).and_then(|record| record.of_attempt(attempt));
        let Some(name) = record.map(|record| record.spec.provider.clone()) else { return };

        let provider = self.providers.entry(name.clone()).or_default();
        provider.paused_until = provider.paused_until.max(Some(until));
        self.emit(&name.clone(), EventKind::Paused(name));
    }
}

/// Dispatches `pending`, and lets it end with `outcome` at once.
#[inline]
fn succeed(node: &mut NodeUpdate<'_>, pending: &Pending, outcome: EffectOutcome) -> Verdict {
    let verdict = fold_dispatched(node, pending);
    if verdict != Verdict::Applied {
        return verdict;
    }

    if matches!(outcome, EffectOutcome::Released) {
        inspection::fold_released(node, Some(&Inspection::Absent));
    } else {
        verified(node, outcome);
    }
    Verdict::Applied
}
