//! The records of volumes, networks and services within the observed state.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    vec::Vec,
};

use super::cluster::ClusterState;
use crate::{
    desired::{Claim, ClusterShape, NodeSpec, VolumeSpec},
    id::{ResourceId, ResourceName},
    resource::{ResourceEvent, ResourceFact, ResourceRecord},
    time::Timestamp,
};

/// The resource records, and their changes since they were last taken.
#[derive(Clone, Debug, Default)]
pub(super) struct ResourceTable {
    records: Arc<BTreeMap<ResourceId, Arc<ResourceRecord>>>,
    dirty: BTreeSet<ResourceId>,
    events: Vec<ResourceEvent>,
}

impl ResourceTable {
    /// A copy that shares the records and has no changes.
    pub(super) fn snapshot(&self) -> Self {
        Self { records: Arc::clone(&self.records), dirty: BTreeSet::new(), events: Vec::new() }
    }
}

impl ClusterState {
    /// The record of a volume, network or service.
    pub fn resource(&self, id: &ResourceId) -> Option<&Arc<ResourceRecord>> {
        self.resources.records.get(id)
    }

    /// A volume as it is declared, or else as it last was. The rollback of an update that dropped
    /// it brings back nodes that mount it.
    #[doc(hidden)]
    pub fn volume<'a>(
        &'a self,
        shape: &'a ClusterShape,
        name: &ResourceName,
    ) -> Option<&'a VolumeSpec> {
        let recorded = || self.resource(&ResourceId::volume(name.clone()))?.spec.as_volume();
        shape.volume(name).or_else(recorded)
    }

    /// Like [`ClusterShape::claims_of`], but an undeclared volume keeps the access that it had.
    #[doc(hidden)]
    pub fn claims_of(&self, shape: &ClusterShape, spec: &NodeSpec) -> Vec<Claim> {
        shape.claims_with(spec, |name| self.volume(shape, name))
    }

    /// The records of all volumes, networks and services, in order of their ids.
    pub fn resources(&self) -> impl ExactSizeIterator<Item = &Arc<ResourceRecord>> {
        self.resources.records.values()
    }

    /// Restores journaled resource records.
    #[must_use]
    pub fn with_resources(mut self, records: impl IntoIterator<Item = ResourceRecord>) -> Self {
        let records = records.into_iter().map(|record| (record.id.clone(), Arc::new(record)));
        self.resources.records = Arc::new(records.collect());
        self
    }

    /// Applies one fact to a resource, and returns true if that changed its record.
    ///
    /// Only [`ResourceFact::Began`] creates a record.
    pub fn fold_resource(&mut self, id: &ResourceId, fact: ResourceFact, now: Timestamp) -> bool {
        let known = self.resource(id).cloned();
        let before = match (known, &fact) {
            (Some(known), _) => known,
            (None, ResourceFact::Began(_, spec, _)) => {
                Arc::new(ResourceRecord::new(id.clone(), Arc::clone(spec)))
            }
            (None, _) => return false,
        };
        let after = before.after(fact, now);
        if after.as_ref() == Some(&*before) {
            return false;
        }
        let usable = |record: &ResourceRecord| (record.is_usable(), record.deletion);
        if Some(usable(&before)) != after.as_ref().map(usable) {
            // Slots that wait for a resource have no timer.
            let groups: Vec<_> = self.groups().map(|(name, _)| name.clone()).collect();
            for group in &groups {
                self.mark_group(group, 0);
            }
        }
        let table = &mut self.resources;
        table.events.extend(after.as_ref().and_then(|after| ResourceEvent::of(&before, after)));
        table.dirty.insert(id.clone());
        let records = Arc::make_mut(&mut table.records);
        match after {
            Some(after) => records.insert(id.clone(), Arc::new(after)),
            None => records.remove(id),
        };
        true
    }

    /// Adds the record of a copy that a move has left.
    #[doc(hidden)]
    pub fn add_volume_copy(&mut self, record: ResourceRecord) {
        self.resources.dirty.insert(record.id.clone());
        Arc::make_mut(&mut self.resources.records).insert(record.id.clone(), Arc::new(record));
    }

    /// Whether any resource changed since the last call of [`Self::take_dirty_resources`].
    pub fn has_dirty_resources(&self) -> bool {
        !self.resources.dirty.is_empty()
    }

    /// Takes the resources whose record changed or was dropped since the last call.
    pub fn take_dirty_resources(&mut self) -> BTreeSet<ResourceId> {
        core::mem::take(&mut self.resources.dirty)
    }

    /// Takes the transitions of resources since the last call.
    pub fn take_resource_events(&mut self) -> Vec<ResourceEvent> {
        core::mem::take(&mut self.resources.events)
    }
}
