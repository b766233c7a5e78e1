//! Picks the orphans that `up` takes over after a journal was restored from an old backup, or lost.
//!
//! Such a journal knows nodes that have been replaced since, and not their successors, which serve.
//! For example, it has attempt 1 of `web-0`, and the host has attempt 3. The slot then adopts
//! attempt 3. If that runs another revision than the file declares, the normal update replaces it.

use alloc::{collections::BTreeSet, string::ToString as _, sync::Arc, vec::Vec};

use super::{
    claim::{Claim, OrphanAction, check_identity},
    identity,
};
use crate::{
    desired::{ClusterShape, RunNodeGroupSpec},
    effect::{OwnedLease, WorkloadState},
    id::{AttemptOrdinal, Fence, ProviderName},
    observed::{ClusterState, NodeRecord},
    placement::has_data,
    time::Timestamp,
};

struct Orphan {
    provider: ProviderName,
    lease: OwnedLease,
    ordinal: AttemptOrdinal,
    /// True if it has the revision that its group declares.
    is_current: bool,
}

impl Claim {
    /// Claims the run's own orphans in the slots of `target`, and applies that to `observed`.
    ///
    /// A running one is adopted if its slot has no node. One in which nothing runs is destroyed,
    /// because it would block its slot. All others stay orphans.
    #[doc(hidden)]
    pub fn take_over(
        observed: &mut ClusterState,
        live: &ClusterShape,
        target: &ClusterShape,
        fence: Fence,
        now: Timestamp,
    ) -> Vec<Self> {
        let mut orphans = own_orphans(observed, target);
        // Of two in the middle of an update, the older one is known to have been healthy.
        orphans.sort_by_key(|orphan| (orphan.lease.site.spent, !orphan.is_current, orphan.ordinal));
        let mut claims = Vec::new();
        let mut adopted = BTreeSet::new();
        for orphan in &orphans {
            let claim = if orphan.lease.site.spent {
                let named = (&orphan.provider, &orphan.lease);
                Self::new(OrphanAction::Destroy, named, observed, target, fence).ok()
            } else if adopted.contains(&orphan.lease.slot) {
                None
            } else {
                adoption(orphan, observed, live, target, fence)
            };
            let Some(claim) = claim else { continue };
            adopted.insert(&orphan.lease.slot);
            claim.apply(observed, now);
            claims.push(claim);
        }
        claims
    }
}

fn own_orphans(observed: &ClusterState, target: &ClusterShape) -> Vec<Orphan> {
    let mut found = Vec::new();
    for (provider, lease) in observed.groups().flat_map(|(_, group)| group.orphans()) {
        let Some(group) = target.wanted(&lease.slot) else { continue };
        let Some(attempt) = identity::derived(target, lease) else { continue };
        if target.placement().providers_of(&group.group, &group.spec).contains(provider) {
            found.push(Orphan {
                provider: provider.clone(),
                lease: lease.clone(),
                ordinal: attempt.ordinal,
                is_current: !lease.is_other_than(group.revision),
            });
        }
    }
    found
}

fn adoption(
    orphan: &Orphan,
    observed: &ClusterState,
    live: &ClusterShape,
    target: &ClusterShape,
    fence: Fence,
) -> Option<Claim> {
    let slot = &orphan.lease.slot;
    // The run of a schedule that the journal does not know would be stopped at once.
    let is_running = matches!(orphan.lease.workload, WorkloadState::Running { .. });
    if !is_running || target.schedule(&slot.group).is_some() {
        return None;
    }
    let record = observed.record(slot).map(AsRef::as_ref);
    check_identity(&orphan.lease, record, observed, fence).ok()?;
    let mut attempts = record.into_iter().flat_map(NodeRecord::attempts);
    if !attempts.all(|attempt| gives_up_slot(attempt, orphan, live)) {
        return None;
    }
    let group = group_of(orphan, live, target)?;
    Some(Claim::of_successor(group, (&orphan.provider, &orphan.lease), record, target))
}

/// True if `attempt` is gone, or if `orphan` was started to replace it on an unreachable host.
fn gives_up_slot(attempt: &NodeRecord, orphan: &Orphan, live: &ClusterShape) -> bool {
    if attempt.outage().is_some() {
        return attempt.attempt.ordinal < orphan.ordinal && !has_data(live, attempt);
    }
    !attempt.is_open() && (!attempt.may_own() || attempt.missing_since.is_some())
}

/// The group of `orphan`, with the spec that it was created from if that is known.
fn group_of(
    orphan: &Orphan,
    live: &ClusterShape,
    target: &ClusterShape,
) -> Option<RunNodeGroupSpec> {
    let revision = orphan.lease.revision?;
    let wanted = target.wanted(&orphan.lease.slot)?;
    if orphan.is_current {
        return Some(RunNodeGroupSpec::clone(wanted));
    }
    let Some(known) =
        live.group(&wanted.group).filter(|known| !revision.is_other_than(known.revision))
    else {
        return Some(wanted.standing_in_for(&revision.to_string()));
    };
    Some(RunNodeGroupSpec {
        spec: Arc::clone(&known.spec),
        revision: known.revision,
        policy: wanted.policy.with_own(&known.policy.probes, &known.policy.hooks),
        ..RunNodeGroupSpec::clone(wanted)
    })
}
