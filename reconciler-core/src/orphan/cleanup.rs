//! Picks the orphans that the driver destroys by itself.

use alloc::vec::Vec;

use super::{Claim, OrphanAction, identity};
use crate::{
    desired::{ClusterShape, GuardedAction, Guardrail},
    id::{Fence, ProviderName},
    observed::{ClusterState, LeaseId},
};

/// The orphans that are due for automatic cleanup. Each one that is considered starts its grace
/// period again, so that a refusal is not repeated in every pass.
///
/// Two complete listings, at least the grace period apart, must have shown the lease. Its attempt
/// UUID must derive from this run, and no guardrail may protect its group.
pub fn overdue(
    observed: &mut ClusterState,
    shape: &ClusterShape,
    fence: Fence,
) -> Vec<(ProviderName, LeaseId)> {
    let Some(grace) = shape.run_settings().destroy_orphans_after else { return Vec::new() };
    let mut due = Vec::new();
    for (provider, owned) in observed.take_lasting_orphans(grace) {
        let group = &owned.slot.group;
        let protects = |rail: &Guardrail| {
            let limits = rail.confirm.is_some() || rail.max_destroy.is_some();
            rail.is_about(group) && (limits || rail.deny.contains(&GuardedAction::Destroy))
        };
        if !shape.guardrails().iter().any(protects)
            && observed.group(group).is_some_and(|state| state.hold().is_none())
            && identity::derived(shape, &owned).is_some()
            && Claim::new(OrphanAction::Destroy, (&provider, &owned), observed, shape, fence)
                .is_ok()
        {
            due.push((provider, owned.lease.id));
        }
    }
    due
}
