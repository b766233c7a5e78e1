//! Says when a listing is not enough to know the state of an attempt.

use crate::{
    effect::WorkloadState,
    id::SessionId,
    record::{node::NodeRecord, stage::NodeStage},
    time::Timestamp,
};

impl NodeRecord {
    /// The last change of stage that may have overtaken a listing.
    ///
    /// A node becomes stable by the clock alone. That says nothing about its lease or its workload, so
    /// a listing that was under way then still counts.
    #[doc(hidden)]
    pub fn changed_at(&self) -> Timestamp {
        if let NodeStage::Dormant { member, completed: None, .. } = &self.stage {
            return member.ready_at.min(self.since);
        }
        self.since
    }

    /// The next session, if the attempt has a lease but no known workload, and nothing else is
    /// pending.
    pub fn idle_before(&self) -> Option<SessionId> {
        let bare =
            matches!(self.stage, NodeStage::LeaseCreated { .. } | NodeStage::EndpointKnown { .. });
        let free = !self.is_open() && self.deletion.is_none() && self.blocking_hold().is_none();
        (bare && free).then_some(self.next_session)
    }

    /// True if the attempt failed, or replaces one that failed and is not ready yet. Its effects go before all others.
    pub fn is_under_repair(&self) -> bool {
        let replaces = (self.backoff.failures > 0 || self.served) && self.deletion.is_none();
        matches!(self.stage, NodeStage::Failed { .. }) || (replaces && !self.stage.is_ready())
    }

    /// Whether the attempt must be inspected after a listing reports its workload as `listed`.
    pub fn needs_inspection(&self, listed: &WorkloadState) -> bool {
        match (listed, self.idle_before()) {
            (WorkloadState::Running { .. }, idle) => idle.is_some(),
            // The lease was adopted and never started by this journal, so anything may be running
            // on it.
            (WorkloadState::Unknown, Some(next)) => self.begun.is_none() && next.get() == 1,
            (WorkloadState::Unknown, None) => self.stage.has_workload() && !self.is_open(),
            (WorkloadState::Absent | WorkloadState::Exited { .. }, _) => false,
        }
    }
}
