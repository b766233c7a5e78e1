//! Finds the attempts whose state a listing does not confirm, and which must be inspected by id.

use alloc::{collections::BTreeMap, vec::Vec};

use super::{record::NodeRecord, stage::NodeStage};
use crate::{
    effect::{Listing, WorkloadState},
    id::{AttemptId, LogicalNodeId, ProviderName, SessionId},
    observed::cluster::ClusterState,
};

impl NodeRecord {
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

impl ClusterState {
    /// The attempts with an unknown outcome whose slot has an orphan in `listing`. A journal that was
    /// copied in the middle of a step has those, and the orphan can be adopted once they are known to be gone.
    #[doc(hidden)]
    pub fn ambiguous_beside_orphans(&self, listing: &Listing) -> Vec<(LogicalNodeId, AttemptId)> {
        let (Listing::Complete(owned) | Listing::Partial(owned, _)) = listing else {
            return Vec::new();
        };
        let mut found = Vec::new();
        for lease in owned {
            let Some(record) = self.record(&lease.slot) else { continue };
            if record.attempts().all(|one| one.attempt.uuid != lease.attempt) {
                let open = record.attempts().filter(|one| one.ambiguity.is_some());
                let reachable = open.filter(|one| one.outage.is_none());
                found.extend(reachable.map(|one| (one.slot.clone(), one.attempt)));
            }
        }
        found
    }

    /// The attempts at `provider` that `listing` does not confirm.
    ///
    /// These are attempts whose lease is missing, whose workload is not shown as running, or that
    /// should be idle but may have a workload.
    pub fn unconfirmed_by_listing(
        &self,
        provider: &ProviderName,
        listing: &Listing,
    ) -> Vec<(LogicalNodeId, AttemptId)> {
        let (Listing::Complete(owned) | Listing::Partial(owned, _)) = listing else {
            return Vec::new();
        };
        let shown: BTreeMap<_, _> =
            owned.iter().map(|one| ((one.attempt, one.lease.id.as_str()), &one.workload)).collect();
        let is_unconfirmed = |one: &&NodeRecord| {
            let steady = !one.is_open() && one.deletion.is_none() && !one.is_completed();
            let Some(lease) = one.stage.lease().filter(|_| steady) else { return false };
            shown.get(&(one.attempt.uuid, lease.id.as_str())).is_none_or(|workload| {
                let (runs, idle) = (one.stage.has_workload(), one.idle_before().is_some());
                match workload {
                    WorkloadState::Running { .. } => idle,
                    WorkloadState::Unknown => runs || idle,
                    WorkloadState::Absent | WorkloadState::Exited { .. } => runs,
                }
            })
        };
        let records = self.groups().flat_map(|(_, group)| group.records());
        let attempts = records.flat_map(|record| record.attempts());
        let here = attempts.filter(|one| one.spec.provider == *provider && one.outage.is_none());
        here.filter(is_unconfirmed).map(|one| (one.slot.clone(), one.attempt)).collect()
    }
}
