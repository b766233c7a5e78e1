//! Folds the result of an effect into the record that awaits it.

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
    observation::inspection,
    session::fold_dispatched,
};

impl ClusterState {
    pub(super) fn fold_report(&mut self, mut report: EffectReport, now: Timestamp) -> Verdict {
        let EffectReport { step, ref slot, attempt, command, result, look: ref mut inspection } =
            report;
        let pause = match &result {
            Err(EffectFailure { class: FailureClass::RateLimited { retry_after }, .. }) => {
                Some(*retry_after).filter(|length| *length != Millis::ZERO)
            }
            Ok(_) | Err(_) => None,
        };
        let verdict =
            self.with(slot, attempt, now, |f| fold_outcome(f, step, command, result, inspection));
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
        self.with(slot, attempt, now, |f| match fold_dispatched(f, pending) {
            Verdict::Applied => {
                if matches!(outcome, EffectOutcome::Released) {
                    inspection::fold_released(f, Some(&Inspection::Absent));
                } else {
                    verified(f, outcome);
                }
                Verdict::Applied
            }
            refused @ (Verdict::Unchanged | Verdict::Stale | Verdict::Illegal) => refused,
        })
    }

    fn pause_provider(&mut self, slot: &LogicalNodeId, attempt: AttemptId, until: Timestamp) {
        let record = self.record(slot).and_then(|record| record.of_attempt(attempt));
        let Some(name) = record.map(|r| r.spec.provider.clone()) else { return };
        let provider = self.providers.entry(name.clone()).or_default();
        provider.paused_until = provider.paused_until.max(Some(until));
        self.emit(&name.clone(), EventKind::Paused(name));
    }
}
