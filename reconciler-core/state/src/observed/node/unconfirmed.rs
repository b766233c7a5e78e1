//! Finds the attempts whose state a listing does not confirm, and which must be inspected by id.

use crate::{
    effect::{Listing, WorkloadState},
    id::{AttemptId, LogicalNodeId, ProviderName},
    observed::cluster::ClusterState,
};
use alloc::{collections::BTreeMap, vec::Vec};
use reconciler_node::record::node::NodeRecord;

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
