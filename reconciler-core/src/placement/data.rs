//! Finds where slots and volumes have their data, and remembers that after their nodes are gone.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    string::{String, ToString},
    vec::Vec,
};

use crate::{
    desired::{ClusterShape, Location, NodeSpec, RunNodeGroupSpec, VolumeAccess},
    id::{LogicalNodeId, ResourceId, ResourceName},
    observed::{ClusterState, NodeRecord},
};

/// True if the slot of `record` may have slot data or a volume at the attempt's location.
pub fn has_data(shape: &ClusterShape, record: &NodeRecord) -> bool {
    let rules = shape.placement().groups.get(&record.slot.group);
    let keeps = rules.is_some_and(|rules| rules.data_on.contains(&record.spec.provider));
    record.has_been_there()
        && (keeps || record.reported_data() || !record.spec.volume_mounts().is_empty())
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
    let homes = &shape.placement().homes;
    if homes.is_empty() { None } else { homes.get(&slot.to_string()).cloned() }
}

/// Where `volume` was when a node last mounted it.
pub(super) fn of_volume<'a>(
    shape: &'a ClusterShape,
    volume: &ResourceName,
) -> Option<&'a Location> {
    shape.placement().homes.get(&volume_key(volume))
}

/// The sites that the volumes of `spec` are declared on. Abandoning one does not move its volume.
pub(super) fn declared(shape: &ClusterShape, spec: &NodeSpec) -> Vec<Location> {
    let volumes = spec.volume_mounts().into_iter().filter_map(|mount| shape.volume(&mount.name));
    let sited = volumes.filter(|volume| volume.site.is_some());
    sited.map(|volume| Location::new(volume.provider.clone(), volume.site.clone())).collect()
}

fn volume_key(volume: &ResourceName) -> String {
    ResourceId::volume(volume.clone()).to_string()
}

/// The volumes of `spec` of which all nodes see the same copy.
pub(super) fn common_volumes(shape: &ClusterShape, spec: &NodeSpec) -> Vec<ResourceName> {
    let names = spec.volume_mounts().into_iter().map(|mount| mount.name);
    let is_per_slot =
        |name: &_| shape.volume(name).is_some_and(|it| it.access == VolumeAccess::PerSlot);
    names.filter(|name| !is_per_slot(name)).collect()
}

/// The groups that must be on one site with `volumes`, and all the volumes that tie them together.
pub(super) fn sharing<'a>(
    shape: &'a ClusterShape,
    volumes: &[ResourceName],
) -> (Vec<&'a RunNodeGroupSpec>, BTreeSet<ResourceName>) {
    let (mut groups, mut all) = (Vec::new(), volumes.iter().cloned().collect::<BTreeSet<_>>());
    if volumes.is_empty() {
        return (groups, all);
    }
    let mut others: Vec<_> =
        shape.groups().map(|it| (it, common_volumes(shape, &it.spec))).collect();
    while let Some(n) = others.iter().position(|(_, own)| own.iter().any(|it| all.contains(it))) {
        let (group, own) = others.swap_remove(n);
        groups.push(group.as_ref());
        all.extend(own);
    }
    (groups, all)
}

/// Returns `target`, the successor of `live`, with the locations of the data that its nodes may
/// leave behind. A slot or a volume that is used again then returns to its data.
#[must_use]
pub fn remember_data(
    target: ClusterShape,
    live: &ClusterShape,
    observed: &ClusterState,
) -> ClusterShape {
    let mut homes: BTreeMap<String, Location> = target.placement().homes.clone();
    let placed = observed.groups().filter(|(name, state)| {
        !state.occupancy.is_empty() || live.placement().groups.contains_key(*name)
    });
    let records = placed.flat_map(|(_, state)| state.records());
    for record in records.filter(|record| record.has_been_there()) {
        let Some(location) = record.spec.location() else { continue };
        let volumes = common_volumes(live, &record.spec);
        homes.extend(volumes.iter().map(|volume| (volume_key(volume), location.clone())));
        if target.wanted(&record.slot).is_some() {
            homes.remove(&record.slot.to_string());
        } else if has_data(live, record) {
            homes.insert(record.slot.to_string(), location);
        }
    }
    if homes == target.placement().homes {
        return target;
    }
    target.with_placement(|placement| placement.homes = homes)
}
