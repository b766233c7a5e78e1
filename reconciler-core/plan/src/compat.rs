//! Released functions that have since been replaced.

pub(crate) mod orphan {
    use alloc::vec::Vec;

    use crate::{
        desired::ClusterShape,
        id::{Fence, ProviderName},
        observed::{ClusterState, LeaseId},
        run::{RunDecision, orphans},
    };

    /// The orphans that [`RunRule::OrphanCleanup`](crate::run::RunRule::OrphanCleanup) destroys. Each
    /// one that is considered starts its grace period again, so that a refusal is not repeated in every
    /// pass.
    pub fn overdue(
        observed: &mut ClusterState,
        shape: &ClusterShape,
        fence: Fence,
    ) -> Vec<(ProviderName, LeaseId)> {
        let mut due = Vec::new();
        for decision in orphans::decide(observed, shape, fence) {
            observed.fold_run(&decision, observed.latest());
            if let RunDecision::DestroyOrphans(orphans) = decision {
                due.extend(orphans.into_iter().map(|(provider, owned)| (provider, owned.lease.id)));
            }
        }
        due
    }
}
