//! Tracks how long each orphan has been listed, and gives records to those that are claimed.

use crate::{
    desired::LogicalNodeSpec,
    effect::{OwnedLease, WorkloadState},
    fold::{Verdict, observation::listing::ListingContext},
    id::{GroupId, ProviderName},
    observed::{
        AttemptSide, Backoff, ClusterState, DeleteReason, Deletion, GroupState, NodeRecord,
        NodeStage, Sighting, SurgeAttempt,
    },
    time::{Millis, Timestamp},
};
use alloc::{boxed::Box, collections::BTreeMap, vec::Vec};
use reconciler_node::fold::{observation::common, stages};

impl GroupState {
    /// When a listing first showed the orphan `owned`.
    pub fn orphan_since(&self, provider: &ProviderName, owned: &OwnedLease) -> Option<Timestamp> {
        self.sighting(provider, owned).map(|sighting| sighting.since)
    }

    fn sighting(&self, provider: &ProviderName, owned: &OwnedLease) -> Option<&Sighting> {
        self.sightings.get(&(provider.clone(), owned.lease.id.clone()))
    }
}

impl ClusterState {
    /// Updates the sightings of a provider's orphans after one of its listings.
    pub(crate) fn note_sightings(&mut self, round: &ListingContext, complete: bool) {
        let affected =
            self.groups().filter(|(_, it)| !it.orphans.is_empty() || !it.sightings.is_empty());
        for name in affected.map(|(name, _)| name.clone()).collect::<Vec<GroupId>>() {
            let Some(group) = self.group_mut(&name) else { continue };
            let (at, mut sightings) = (round.asked_at, BTreeMap::new());
            for (provider, owned) in group.orphans() {
                let key = (provider.clone(), owned.lease.id.clone());
                let first = Sighting { since: at, listed: None };
                let mut sighting = group.sightings.get(&key).copied().unwrap_or(first);
                if complete && *provider == round.provider {
                    sighting.listed = Some((sighting.listed.map_or(at, |(from, _)| from), at));
                }
                sightings.insert(key, sighting);
            }
            group.sightings = sightings;
        }
    }

    /// The orphans that two complete listings have shown at least `grace` apart.
    #[doc(hidden)]
    pub fn lasting_orphans(
        &self,
        grace: Millis,
    ) -> impl Iterator<Item = (&ProviderName, &OwnedLease)> {
        self.groups().flat_map(move |(_, group)| {
            group.orphans().filter(move |(provider, owned)| {
                let listed = group.sighting(provider, owned).and_then(|sighting| sighting.listed);
                listed.is_some_and(|(first, last)| last > first && last.since(first) >= grace)
            })
        })
    }

    /// Counts the time for which `owned` has been listed from its next listing.
    pub(crate) fn restart_grace(&mut self, provider: &ProviderName, owned: &OwnedLease) {
        let key = (provider.clone(), owned.lease.id.clone());
        let group = self.group_mut(&owned.slot.group);
        if let Some(sighting) = group.and_then(|group| group.sightings.get_mut(&key)) {
            sighting.listed = None;
        }
    }

    /// Makes an orphan the current attempt of its slot.
    #[doc(hidden)]
    pub fn adopt_orphan(&mut self, (spec, owned): (LogicalNodeSpec, OwnedLease), now: Timestamp) {
        let mut record = self.record_of_orphan(spec, &owned, now);
        if let Some(known) = self.record(&owned.slot) {
            record.left_behind.clone_from(&known.left_behind);
        }
        if matches!(owned.workload, WorkloadState::Running { .. }) {
            self.withdraw_update_failure(&owned.slot, record.revision);
        }
        self.put(record, now);
        let OwnedLease { slot, lease, endpoint, workload, .. } = owned;
        let _found = self.with_current(&slot, now, |f| common::found(f, lease, endpoint, workload));
    }

    /// Makes an orphan an attempt of its slot that is being deleted.
    #[doc(hidden)]
    pub fn delete_orphan(
        &mut self,
        (spec, owned): (LogicalNodeSpec, OwnedLease),
        side: AttemptSide,
        now: Timestamp,
    ) {
        let mut record = self.record_of_orphan(spec, &owned, now);
        let OwnedLease { slot, lease, endpoint, workload, .. } = owned;
        record.stage = NodeStage::LeaseCreated { lease, endpoint, probe_at: None };
        record.deletion = Some(Deletion { reason: DeleteReason::Undesired, since: now });
        match side {
            AttemptSide::Present => self.put(record, now),
            AttemptSide::Second => {
                let _added = self.with_current(&slot, now, |f| {
                    f.record.second = Some(Box::new(SurgeAttempt::new(record)));
                    Verdict::Applied
                });
            }
        }
        // With a session, the workload gets its grace period before the lease is released.
        let _running = self.with_side(&slot, side, now, |f| match workload {
            WorkloadState::Running { workload } if f.record.stage.endpoint().is_some() => {
                stages::started(f, workload);
                Verdict::Applied
            }
            WorkloadState::Running { .. }
            | WorkloadState::Exited { .. }
            | WorkloadState::Absent
            | WorkloadState::Unknown => Verdict::Unchanged,
        });
    }

    /// Removes `owned` from the orphans, and returns a new record for it.
    fn record_of_orphan(
        &mut self,
        spec: LogicalNodeSpec,
        owned: &OwnedLease,
        now: Timestamp,
    ) -> NodeRecord {
        self.account_for(&owned.slot, spec.spec.provider.clone(), &owned.lease.id);
        // Other slots may have waited for its room.
        self.mark_group(&owned.slot.group, 0);
        let mut record = NodeRecord::fresh(spec, Backoff::default(), now);
        if let Some(known) = self.record(&owned.slot) {
            (record.spent, record.begun) = (known.spent.max(known.attempt.ordinal), known.begun);
        }
        record
    }
}
