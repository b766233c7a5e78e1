//! Finds where slots and volumes have their data, and remembers that after a slot is removed.

use alloc::vec::Vec;

use crate::{
    desired::{ClusterShape, Location, NodeSpec},
    id::{LogicalNodeId, ResourceName},
    observed::{ClusterState, NodeRecord},
};

/// True if the slot of `record` may have slot data or a volume at the attempt's location.
pub fn has_data(shape: &ClusterShape, record: &NodeRecord) -> bool {
    has_slot_data(shape, record)
        || (record.has_been_there() && !record.spec.volume_mounts().is_empty())
}

/// Like [`has_data`], without volumes.
pub fn has_slot_data(shape: &ClusterShape, record: &NodeRecord) -> bool {
    let rules = shape.placement().groups.get(&record.slot.group);
    let keeps = rules.is_some_and(|rules| rules.data_on.contains(&record.spec.provider));
    record.has_been_there() && (keeps || record.reported_data())
}

/// Where `slot` has its data. `record` is its current attempt.
pub(super) fn of_slot(
    shape: &ClusterShape,
    slot: &LogicalNodeId,
    record: Option<&NodeRecord>,
) -> Option<Location> {
    if let Some(record) = record.filter(|record| record.has_been_there()) {
        return record.spec.location().filter(|_| has_data(shape, record));
    }
    shape.placement().homes.get(slot).cloned()
}

/// The sites of the volumes that a node with `spec` mounts. Abandoning one does not move it.
pub(super) fn of_volumes(
    observed: &ClusterState,
    shape: &ClusterShape,
    spec: &NodeSpec,
) -> Vec<Location> {
    let volumes =
        spec.volume_mounts().into_iter().filter_map(|mount| observed.volume(shape, &mount.name));
    let sites = volumes.filter(|volume| volume.site.is_some());
    let mut all: Vec<_> =
        sites.map(|it| Location::new(it.provider.clone(), it.site.clone())).collect();
    all.sort();
    all.dedup();
    all
}

/// A volume of `spec` that `shape` declares on another host than `site`.
pub fn volume_elsewhere(
    shape: &ClusterShape,
    spec: &NodeSpec,
    site: Option<&str>,
) -> Option<ResourceName> {
    let site = site?;
    if shape.resources().is_empty() {
        return None;
    }
    let is_elsewhere = |name: &ResourceName| {
        shape
            .volume(name)
            .and_then(|volume| volume.site.as_deref())
            .is_some_and(|host| host != site)
    };
    spec.volume_mounts().into_iter().map(|mount| mount.name).find(is_elsewhere)
}

/// Returns `target`, the successor of `live`, with the locations of the data that its nodes may
/// leave behind. A slot that is used again then returns to its data.
#[must_use]
pub fn remember_data(
    target: ClusterShape,
    live: &ClusterShape,
    observed: &ClusterState,
) -> ClusterShape {
    let mut homes = target.placement().homes.clone();
    let placed = observed.groups().filter(|(name, state)| {
        !state.occupancy.is_empty() || live.placement().groups.contains_key(*name)
    });
    let records = placed.flat_map(|(_, state)| state.records());
    for record in records.filter(|record| record.has_been_there()) {
        let Some(location) = record.spec.location() else { continue };
        if target.wanted(&record.slot).is_some() {
            homes.remove(&record.slot);
        } else if has_data(live, record) {
            homes.insert(record.slot.clone(), location);
        }
    }
    if homes == target.placement().homes {
        return target;
    }
    target.with_placement(|placement| placement.homes = homes)
}
