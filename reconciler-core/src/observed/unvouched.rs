//! What a listing leaves open, so that a first observation is whole only with a look by id at each (C1, D6).

use alloc::{collections::BTreeMap, vec::Vec};

use super::{cluster::ClusterState, record::NodeRecord};
use crate::{
    effect::{Listing, WorkloadState},
    id::{AttemptId, LogicalNodeId, ProviderName},
};

impl ClusterState {
    /// The attempts at `provider` whose lease `listing` lacks, or whose workload it does not show running.
    pub fn unvouched(
        &self,
        provider: &ProviderName,
        listing: &Listing,
    ) -> Vec<(LogicalNodeId, AttemptId)> {
        let (Listing::Complete(owned) | Listing::Partial(owned, _)) = listing else {
            return Vec::new();
        };
        let shown: BTreeMap<_, _> =
            owned.iter().map(|one| ((one.attempt, one.lease.id.as_str()), &one.workload)).collect();
        let is_left_open = |one: &&NodeRecord| {
            let rests = !one.is_open() && one.deletion.is_none() && !one.is_completed();
            let Some(lease) = one.stage.lease().filter(|_| rests) else { return false };
            shown.get(&(one.attempt.uuid, lease.id.as_str())).is_none_or(|workload| {
                one.stage.has_workload() && !matches!(workload, WorkloadState::Running { .. })
            })
        };
        let records = self.groups().flat_map(|(_, group)| group.records());
        let attempts = records.flat_map(|record| record.attempts());
        let here = attempts.filter(|one| one.spec.provider == *provider);
        here.filter(is_left_open).map(|one| (one.slot.clone(), one.attempt)).collect()
    }
}
