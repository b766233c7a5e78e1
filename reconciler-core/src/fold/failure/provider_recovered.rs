//! A provider that answers again after a time without answers: what waits for its next look is looked at now, instead
//! of when the waits have grown to.
//!
//! Such waits double because nobody answers, so the first answer ends the reason for them. What waits because it may
//! not be visible yet is left alone: that takes its time whoever answers (C3).

use alloc::vec::Vec;

use crate::{
    effect::{ActionKind, Inspection, WorkloadState},
    fold::Verdict,
    id::{AttemptId, LogicalNodeId, ProviderName},
    observed::{Ambiguity, ClusterState, NodeRecord},
    time::Timestamp,
};

impl ClusterState {
    /// The provider that `look` is an answer of, if looks at the attempt told nothing before.
    pub(crate) fn answers_again(
        &self,
        slot: &LogicalNodeId,
        attempt: AttemptId,
        look: &Inspection,
    ) -> Option<ProviderName> {
        let answered = !matches!(look, Inspection::Unknown { .. });
        let record = self.record(slot)?.of_attempt(attempt).filter(|_| answered)?;
        let open = unanswered(record)?;
        // Without the workload's state the command may stay ambiguous, and its tries must keep counting.
        let partial = matches!(look, Inspection::Present { workload: WorkloadState::Unknown, .. })
            && record.stage.lease().is_some()
            && matches!(open.command, ActionKind::Command(_));
        (!partial).then(|| record.spec.provider.clone())
    }

    /// Has everything of `provider` looked at now whose looks told nothing so far.
    pub(crate) fn look_at_once(&mut self, provider: &ProviderName, now: Timestamp) {
        let waiting: Vec<(LogicalNodeId, AttemptId)> = self
            .groups()
            .flat_map(|(_, group)| group.records())
            .flat_map(|record| record.attempts())
            .filter(|one| one.spec.provider == *provider && unanswered(one).is_some())
            .map(|one| (one.slot.clone(), one.attempt))
            .collect();
        for (slot, attempt) in waiting {
            let _pulled = self.with(&slot, attempt, now, |f| {
                let Some(open) = &mut f.record.ambiguity else { return Verdict::Unchanged };
                (open.looks, open.look_at) = (0, open.look_at.min(now));
                Verdict::Applied
            });
        }
    }
}

/// The open outcome of an attempt, if looks at it told nothing so far.
fn unanswered(record: &NodeRecord) -> Option<&Ambiguity> {
    record.ambiguity.as_deref().filter(|open| open.looks > 0 && open.first_miss.is_none())
}
