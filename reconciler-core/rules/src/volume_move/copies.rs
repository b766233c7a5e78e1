//! The copies that moves leave behind.
//!
//! Each has the record of a volume that is not declared, so it is listed and deleted like any kept volume.

use alloc::{format, sync::Arc, vec::Vec};

use crate::{
    desired::{ClusterShape, Reclaim, ResourceSpec, VolumeMove, VolumeSpec},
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
    let is_in_the_way = |copy: &VolumeSpec| {
        !open.is_restored
            && copy.copy_of.as_ref().is_some_and(|name| open.volumes.contains(name))
            && copy.provider == open.provider
            && copy.site.as_ref() == Some(&open.to)
    };
    let records = observed.resources().filter(|record| record.state != ResourceState::Absent);
    records
        .filter(move |record| record.spec.as_volume().is_some_and(is_in_the_way))
        .map(|record| &record.id)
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
