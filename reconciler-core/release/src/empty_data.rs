//! Finds the data and the secrets that a change would replace with nothing, as a renamed volume does.

use alloc::{collections::BTreeSet, format, string::String};

use crate::{
    desired::{ClusterShape, GroupKind, MountSource, NodeSpec, RunNodeGroupSpec, VolumeMount},
    id::{GroupId, ResourceId, ResourceName},
    observed::ClusterState,
};

/// Starts the name of a secret that the file has inside a longer text.
const EMBEDDED: &str = "LEVELHEAD_SECRET_";

/// The data that a service would no longer get.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EmptyData {
    /// `group` gets the new volume `new` instead of `old`.
    OtherVolume { group: GroupId, old: ResourceName, new: ResourceName },
    /// `path` in the nodes of `group` becomes an ordinary folder.
    NoVolume { group: GroupId, old: ResourceName, path: String },
    /// `path` in the containers of `group` no longer shows the folder `old` of their machine.
    OtherFolder { group: GroupId, old: String, path: String },
    /// `group` stops using its slot data.
    NoSlotData { group: GroupId },
    /// `group` takes the place of `old`, to whose slots the data belongs.
    OtherSlots { group: GroupId, old: GroupId },
    /// The nodes of `group` are replaced, and their slot data is destroyed with their rented machines.
    OtherMachines { group: GroupId },
}

/// The first service that would start empty after the change from `live` to `target`. Nothing is
/// lost with the volumes that were just seen `without_data`.
pub fn empty_data(
    observed: &ClusterState,
    [live, target]: [&ClusterShape; 2],
    without_data: &BTreeSet<ResourceName>,
) -> Option<EmptyData> {
    let mut services = live.groups().filter(|old| old.policy.kind == GroupKind::Service);
    services.find_map(|old| {
        let new = successor(old, [live, target]).filter(|new| new.count > 0)?;
        lost_volume(observed, target, [old, new], without_data)
            .or_else(|| lost_folder(observed, target, [old, new]))
            .or_else(|| lost_slot_data(observed, live, [old, new]))
    })
}

/// The volumes whose content decides the result of [`empty_data`].
pub fn dropped_volumes(
    observed: &ClusterState,
    shapes: [&ClusterShape; 2],
) -> BTreeSet<ResourceName> {
    let mut dropped = BTreeSet::new();
    while let Some(EmptyData::OtherVolume { old, .. } | EmptyData::NoVolume { old, .. }) =
        empty_data(observed, shapes, &dropped)
    {
        dropped.insert(old);
    }
    dropped
}

/// The group itself, or else a new one that has its service or runs its program.
fn successor<'a>(
    old: &RunNodeGroupSpec,
    [live, target]: [&'a ClusterShape; 2],
) -> Option<&'a RunNodeGroupSpec> {
    if let Some(same) = target.group(&old.group) {
        return Some(same);
    }

    let mut added = target.groups().filter(|new| live.group(&new.group).is_none());
    let found = added.find(|new| {
        has_service_of(&new.group, &old.group, [live, target]) || same_program(&old.spec, &new.spec)
    });
    found.map(|new| &**new)
}

fn has_service_of(new: &GroupId, old: &GroupId, [live, target]: [&ClusterShape; 2]) -> bool {
    let mut before = live.services().filter(|(_, service)| service.group == *old);
    before.any(|(name, was)| {
        let has_address = |port| port != 0 && port == was.listen.port();
        target.services().any(|(other, service)| {
            service.group == *new && (other == name || has_address(service.listen.port()))
        })
    })
}

fn same_program(one: &NodeSpec, other: &NodeSpec) -> bool {
    let program = |spec: &NodeSpec| spec.boot.command.first().cloned();
    one.shape.image == other.shape.image && program(one) == program(other)
}

fn exists(observed: &ClusterState, volume: &ResourceName) -> bool {
    let record = observed.resource(&ResourceId::volume(volume.clone()));
    record.is_some_and(|record| !record.is_gone())
}

fn starts_empty(observed: &ClusterState, target: &ClusterShape, mount: &VolumeMount) -> bool {
    !exists(observed, &mount.name)
        && target.volume(&mount.name).is_some_and(|volume| !volume.external)
}

fn lost_volume(
    observed: &ClusterState,
    target: &ClusterShape,
    [old, new]: [&RunNodeGroupSpec; 2],
    without_data: &BTreeSet<ResourceName>,
) -> Option<EmptyData> {
    let mounts = new.spec.volume_mounts();

    for lost in old.spec.volume_mounts() {
        let has_data = exists(observed, &lost.name) && !without_data.contains(&lost.name);
        if lost.read_only || !has_data || mounts.iter().any(|kept| kept.name == lost.name) {
            continue;
        }

        let group = new.group.clone();
        let path = lost.written_path().cloned();
        let mut in_its_place = mounts.iter().filter(|mount| mount.written_path() == path.as_ref());
        if let Some(empty) =
            in_its_place.clone().find(|mount| starts_empty(observed, target, mount))
        {
            return Some(EmptyData::OtherVolume { group, old: lost.name, new: empty.name.clone() });
        }
        if let Some(path) = path.clone()
            && in_its_place.next().is_none()
            && !new.spec.container().mounts.contains_key(&path)
        {
            return Some(EmptyData::NoVolume { group, old: lost.name, path });
        }
    }
    None
}

/// Finds a writable bind mount whose path gets another one, a new volume or slot data. One that is only
/// removed is no such case: it usually gave a container the code that its image has too.
fn lost_folder(
    observed: &ClusterState,
    target: &ClusterShape,
    [old, new]: [&RunNodeGroupSpec; 2],
) -> Option<EmptyData> {
    let (mounts, volumes) = (new.spec.container().mounts, new.spec.volume_mounts());

    for (path, lost) in old.spec.container().mounts {
        let MountSource::Bind(folder) = &lost.source else { continue };
        if lost.is_read_only() {
            continue;
        }

        let is_replaced = match mounts.get(&path) {
            Some(other) => other.source != lost.source && !other.is_read_only(),
            None => volumes.iter().any(|volume| {
                volume.written_path() == Some(&path) && starts_empty(observed, target, volume)
            }),
        };
        if is_replaced {
            let (group, old) = (new.group.clone(), folder.clone());
            return Some(EmptyData::OtherFolder { group, old, path });
        }
    }
    None
}

fn lost_slot_data(
    observed: &ClusterState,
    live: &ClusterShape,
    [old, new]: [&RunNodeGroupSpec; 2],
) -> Option<EmptyData> {
    let group = new.group.clone();
    if old.group == new.group {
        if !old.spec.boot.uses_data() || old.revision == new.revision {
            return None;
        }
        if live.run_settings().rented.contains(&old.spec.provider) {
            return (old.count > 0).then_some(EmptyData::OtherMachines { group });
        }
        return (!declares_slot_data(&new.spec)).then_some(EmptyData::NoSlotData { group });
    }

    let mut nodes = observed.group(&old.group).into_iter().flat_map(|seen| seen.records());
    let has_data = declares_slot_data(&old.spec)
        || (old.spec.shape.image.is_some() && nodes.any(|node| node.reported_data()));
    has_data.then(|| EmptyData::OtherSlots { group, old: old.group.clone() })
}

fn declares_slot_data(spec: &NodeSpec) -> bool {
    spec.boot.uses_data() || spec.container().has_data_mount()
}

/// The first secret that has a value in `live` and none in `target`, with its group.
///
/// An empty value is no credential, so the variable turns from a secret into plain text.
pub fn emptied_secret([live, target]: [&ClusterShape; 2]) -> Option<(&GroupId, &str)> {
    for new in target.groups().filter(|new| new.count > 0) {
        let Some(old) = live.group(&new.group) else { continue };
        let mut lost = old.spec.boot.secret_env.keys();
        let found = lost.find(|name| {
            !new.spec.boot.secret_env.contains_key(*name)
                && is_emptied(name, [&old.spec, &new.spec])
        });
        if let Some(name) = found {
            return Some((&new.group, name.strip_prefix(EMBEDDED).unwrap_or(name)));
        }
    }
    None
}

/// True if `new` has the variable `name` without a value, or a text with a gap where `old` has it.
fn is_emptied(name: &str, [old, new]: [&NodeSpec; 2]) -> bool {
    if let Some(value) = new.boot.env.get(name) {
        return value.trim().is_empty();
    }

    let placeholder = format!("{{secret:{name}}}");
    let mut users = old.boot.texts().filter(|text| text.contains(&placeholder));
    users.any(|text| {
        let with_gap = text.replace(&placeholder, "");
        new.boot.texts().any(|other| *other == with_gap)
    })
}
