//! Picks the orphans that are destroyed without an operator.
//!
//! Two complete listings, at least `orphans.destroy_after` apart, must have shown the lease.

use alloc::{boxed::Box, format, string::String, vec::Vec};

use super::{RunDecision, Spared};
use crate::{
    desired::{ClusterShape, GuardedAction, Guardrail},
    effect::OwnedLease,
    id::{Fence, LogicalNodeId, ProviderName},
    observed::ClusterState,
    orphan::{Claim, OrphanAction, identity},
};

pub(crate) fn decide(
    observed: &ClusterState,
    desired: &ClusterShape,
    fence: Fence,
) -> Vec<RunDecision> {
    let Some(grace) = desired.run_settings().destroy_orphans_after else { return Vec::new() };
    let (mut decisions, mut overdue) = (Vec::new(), Vec::new());
    for (provider, orphan) in observed.lasting_orphans(grace) {
        let spared = spared(observed, desired, fence, provider, orphan);
        let (provider, orphan) = (provider.clone(), orphan.clone());
        match spared {
            Some(why) => {
                let orphan = Box::new(orphan);
                decisions.push(RunDecision::SpareOrphan { provider, orphan, why });
            }
            None => overdue.push((provider, orphan)),
        }
    }
    if !overdue.is_empty() {
        decisions.push(RunDecision::DestroyOrphans(overdue));
    }
    decisions
}

fn spared(
    observed: &ClusterState,
    desired: &ClusterShape,
    fence: Fence,
    provider: &ProviderName,
    orphan: &OwnedLease,
) -> Option<Spared> {
    let group = &orphan.slot.group;
    let protects = |rail: &Guardrail| {
        let limits = rail.confirm.is_some() || rail.max_destroy.is_some();
        rail.is_about(group) && (limits || rail.deny.contains(&GuardedAction::Destroy))
    };
    if desired.guardrails().iter().any(protects) {
        Some(Spared::Guardrail)
    } else if observed.group(group).is_some_and(|state| state.hold().is_some()) {
        Some(Spared::Held)
    } else if identity::derived(desired, orphan).is_none() {
        Some(Spared::Foreign)
    } else {
        let claim = Claim::new(OrphanAction::Destroy, (provider, orphan), observed, desired, fence);
        claim.err().map(Spared::Unclaimable)
    }
}

pub(super) fn explain(
    observed: &ClusterState,
    desired: &ClusterShape,
    fence: Fence,
    slot: &LogicalNodeId,
) -> Option<String> {
    let grace = desired.run_settings().destroy_orphans_after?;
    let orphans = observed.group(&slot.group)?.orphans().filter(|(_, orphan)| orphan.slot == *slot);
    let fate = |(provider, orphan): (&ProviderName, &OwnedLease)| {
        let name = orphan.description();
        match spared(observed, desired, fence, provider, orphan) {
            Some(why) => format!("{name} stays, because {why}"),
            None => format!("{name} is destroyed once a driver has listed it for {grace}"),
        }
    };
    let fates: Vec<String> = orphans.map(fate).collect();
    (!fates.is_empty()).then(|| fates.join("; "))
}
