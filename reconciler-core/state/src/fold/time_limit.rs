//! Fails the attempt of a job that has run for too long.

use crate::{
    effect::FailureClass,
    fold::Verdict,
    id::{AttemptId, LogicalNodeId},
    observed::{ClusterState, FailureFacts},
    redact::Redacted,
    time::{Millis, Timestamp},
};
use alloc::format;
use reconciler_node::fold::{failure::classify, probe::remains};

impl ClusterState {
    pub(crate) fn fold_time_limit(
        &mut self,
        slot: &LogicalNodeId,
        attempt: AttemptId,
        limit: Millis,
        now: Timestamp,
    ) -> Verdict {
        self.with(slot, attempt, now, |f| {
            let Some(remains) = remains(&f.record.stage) else { return Verdict::Stale };
            let message = Redacted::new(&format!("it reached its time_limit of {limit}"));
            let failure = FailureFacts { at: now, class: FailureClass::Workload, message };
            classify::fail_own(f, failure, remains);
            Verdict::Applied
        })
    }
}
