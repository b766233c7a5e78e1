//! The copies that moves leave behind.
//!
//! Each has the record of a volume that is not declared, so it is listed and deleted like any kept volume.

use alloc::{format, string::String, sync::Arc, vec::Vec};

use crate::{
    desired::{ClusterShape, Location, Reclaim, ResourceSpec, VolumeMove, VolumeSpec},
    id::{ResourceId, ResourceName},
    observed::{ClusterState, ProviderMetadata},
    resource::{ResourceRecord, ResourceState},
};

/// Adds a record for the data of `name` at the place of `volume`.
pub(super) fn keep_copy(
    observed: &mut ClusterState,
    desired: &ClusterShape,
    name: &ResourceName,
    volume: &VolumeSpec,
    handle: ProviderMetadata,
) {
    let id_with = |number: u32| {
        // The usual name may be too long.
        let own =
            format!("{name}-old-{number}").parse().or_else(|_| format!("old-{number}").parse());
        own.ok().map(ResourceId::volume)
    };
    let is_free =
        |id: &ResourceId| observed.resource(id).is_none() && !desired.resources().contains_key(id);
    let Some(id) = (1..u32::MAX).filter_map(id_with).find(is_free) else { return };
    let mut spec = volume.clone();
    spec.copy_of = Some(name.clone());
    spec.reclaim = Reclaim::Keep;
    let mut record = ResourceRecord::new(id, Arc::new(ResourceSpec::Volume(spec)));
    record.state = ResourceState::Ready;
    record.handle = handle;
    observed.add_volume_copy(record);
}

/// The old copies that must be deleted before `open` can write to its new host.
pub fn copies_in_the_way<'a>(
    observed: &'a ClusterState,
    open: &'a VolumeMove,
) -> impl Iterator<Item = &'a ResourceId> {
    let is_copied = !open.is_restored && !open.is_return;
    copies_on(observed, open, &open.to)
        .filter(move |record| is_copied && record.state != ResourceState::Absent)
        .map(|record| &record.id)
}

/// True if `host` has an intact old copy of each volume of `moved`.
pub(super) fn has_all_copies(observed: &ClusterState, moved: &VolumeMove, host: &str) -> bool {
    let copies = copies_on(observed, moved, host);
    copies.filter(|record| !record.is_gone() && record.deletion.is_none()).count()
        == moved.volumes.len()
}

fn copies_on<'a>(
    observed: &'a ClusterState,
    moved: &'a VolumeMove,
    host: &'a str,
) -> impl Iterator<Item = &'a Arc<ResourceRecord>> {
    observed.resources().filter(move |record| {
        record.spec.as_volume().is_some_and(|copy| {
            copy.copy_of.as_ref().is_some_and(|name| moved.volumes.contains(name))
                && copy.provider == moved.provider
                && copy.site.as_deref() == Some(host)
        })
    })
}

/// The copies whose place their volume has taken again, as after a restore there. Deleting one would
/// delete the volume, so their records must be dropped.
pub fn reused_copies(observed: &ClusterState) -> Vec<ResourceId> {
    let is_reused = |copy: &VolumeSpec| {
        let record =
            copy.copy_of.clone().and_then(|name| observed.resource(&ResourceId::volume(name)));
        let volume = record.and_then(|record| record.spec.as_volume());
        volume.is_some_and(|volume| volume.provider == copy.provider && volume.site == copy.site)
    };
    let reused =
        observed.resources().filter(|record| record.spec.as_volume().is_some_and(is_reused));
    reused.map(|record| record.id.clone()).collect()
}

/// The mark on an old copy that keeps a journal from before the move from starting nodes on it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Seal {
    pub volume: ResourceName,
    /// The place of the copy.
    pub copy: VolumeSpec,
    /// The host that has the volume.
    pub current: String,
}

/// The seal of each old copy, by its record. A lost volume has none, because it may be restored over its copy.
/// Nor has one whose nodes may still return to it.
pub fn seals(observed: &ClusterState, desired: &ClusterShape) -> Vec<(ResourceId, Seal)> {
    let mut seals = Vec::new();
    for record in observed.resources().filter(|record| !record.is_gone()) {
        let Some(copy) = record.spec.as_volume() else { continue };
        let Some(volume) = copy.copy_of.clone() else { continue };
        let Some(live) = observed.resource(&ResourceId::volume(volume.clone())) else { continue };
        let Some(spec) = live.spec.as_volume() else { continue };
        let Some(current) = spec.site.clone() else { continue };
        let is_elsewhere = spec.provider == copy.provider && spec.site != copy.site;
        let is_cut_off = [copy, spec].iter().any(|place| {
            observed.is_unreachable(&Location::new(place.provider.clone(), place.site.clone()))
        });
        let may_return = observed.run_record().arrival_of(&volume).is_some()
            || desired.volume_moves.of(&volume).is_some_and(|open| open.is_return);
        if is_elsewhere && !live.is_gone() && !is_cut_off && !may_return {
            seals.push((record.id.clone(), Seal { volume, copy: copy.clone(), current }));
        }
    }
    seals
}
