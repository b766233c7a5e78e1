//! Resets the inspection backoff when an unreachable provider responds again.
//!
//! The backoff grew only because the provider did not respond, so its first response makes all such
//! inspections due. Attempts that wait out the provider's visibility delay are not affected.

use alloc::vec::Vec;

use crate::{
    effect::{ActionKind, Inspection, WorkloadState},
    fold::Verdict,
    id::{AttemptId, LogicalNodeId, ProviderName},
    observed::{Ambiguity, ClusterState, NodeRecord},
    time::Timestamp,
};

impl ClusterState {
    /// The attempt's provider, if `look` is its first response after failed inspections.
    pub(crate) fn recovered_provider(
        &self,
        slot: &LogicalNodeId,
        attempt: AttemptId,
        inspection: &Inspection,
    ) -> Option<ProviderName> {
        let answered = !matches!(inspection, Inspection::Unknown { .. });
        let record = self.record(slot)?.of_attempt(attempt).filter(|_| answered)?;
        let open = unanswered(record)?;
        // Without the workload's state the command may stay ambiguous, and its tries must keep
        // counting.
        let partial =
            matches!(inspection, Inspection::Present { workload: WorkloadState::Unknown, .. })
                && record.stage.lease().is_some()
                && matches!(open.command, ActionKind::Command(_));
        (!partial).then(|| record.spec.provider.clone())
    }

    /// Makes every inspection at `provider` that is backing off due now.
    pub(crate) fn inspect_now(&mut self, provider: &ProviderName, now: Timestamp) {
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

/// The attempt's unknown outcome, if all its inspections have failed so far.
fn unanswered(record: &NodeRecord) -> Option<&Ambiguity> {
    record.ambiguity.as_deref().filter(|open| open.looks > 0 && open.first_miss.is_none())
}
