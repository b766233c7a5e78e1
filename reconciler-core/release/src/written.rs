//! The nodes whose written files a change leaves behind, and the volumes that a rollback keeps.

use alloc::{sync::Arc, vec::Vec};

use super::rotation::with_variables;
use crate::{
    desired::{ClusterShape, NodeSpec, RunNodeGroupSpec, ShapeError, VolumeMount},
    observed::{ClusterState, NodeRecord, ProviderState},
};

/// The nodes that can be asked for the files that they wrote, each with its group in `target`.
pub fn writers<'a>(
    observed: &'a ClusterState,
    target: &'a ClusterShape,
) -> impl Iterator<Item = (&'a NodeRecord, &'a RunNodeGroupSpec)> {
    let nodes = observed.groups().flat_map(|(_, group)| group.records());
    nodes.filter_map(|node| {
        // Whoever removes a group has given up its files.
        let next = target.group(&node.slot.group).filter(|next| next.count > 0)?;

        let provider = observed.providers().get(&node.spec.provider);
        if node.outage().is_some() || provider.is_some_and(ProviderState::is_blind) {
            return None;
        }

        // A container's files go with its lease. A release's directory outlives a node that crashed.
        let has_files = match node.spec.shape.image {
            Some(_) => node.stage.lease().is_some(),
            None => node.spec.source().is_some(),
        };
        has_files.then_some((&**node, &**next))
    })
}

/// True if the successor of `node` starts without the files that `node` wrote outside its volumes.
pub fn starts_afresh(node: &NodeRecord, next: &RunNodeGroupSpec) -> bool {
    if node.spec.shape.image.is_some() {
        return next.revision != node.revision;
    }

    !same_directory(&node.spec, &next.spec)
}

/// True if processes with these specs run from one directory, given that they are on one machine.
pub fn same_directory(one: &NodeSpec, other: &NodeSpec) -> bool {
    let snapshot = |spec: &NodeSpec| spec.source().map(|source| source.snapshot);
    one.provider == other.provider
        && one.setup_identity() == other.setup_identity()
        && snapshot(one) == snapshot(other)
}

/// The `target` of a rollback, in which old containers keep the volumes that they have got since.
///
/// A database has moved into such a volume, and the old code would start with an empty one. Processes
/// need no help, because their earlier directories get the link too.
pub(super) fn with_later_volumes(
    observed: &ClusterState,
    [live, target]: [&ClusterShape; 2],
) -> Result<ClusterShape, ShapeError> {
    let mut shape = target.clone();
    let mut specs = Vec::new();
    for group in target.groups().filter(|group| group.spec.shape.image.is_some()) {
        let Some(present) = live.group(&group.group) else { continue };
        if present.spec.shape.image.is_none() {
            continue;
        }

        // An old container that still serves has its own files, which are newer than the volume's copy.
        let mut nodes = observed.group(&group.group).into_iter().flat_map(|seen| seen.records());
        if nodes.any(|node| node.revision == group.revision && node.is_live()) {
            continue;
        }

        let mut mounts = group.spec.volume_mounts();
        let mut later = present.spec.volume_mounts();
        later.retain(|new| !new.read_only && mounts.iter().all(|old| !overlaps(old, new)));
        if later.is_empty() {
            continue;
        }
        mounts.append(&mut later);
        let spec = NodeSpec::clone(&group.spec).with_volume_mounts(&mounts);
        specs.push((group.group.clone(), Arc::new(spec)));

        // The earlier count or surge would wait for ever for a volume that admits one node.
        let mut fitted = RunNodeGroupSpec { count: present.count, ..(**group).clone() };
        Arc::make_mut(&mut fitted.policy).update.clone_from(&present.policy.update);
        if fitted != **group {
            let settings = shape.settings(&group.group).cloned().unwrap_or_default();
            shape = shape.with_group(fitted)?.at_generation(target.generation);
            shape = shape.with_settings(&group.group, settings);
        }
    }
    Ok(if specs.is_empty() { shape } else { with_variables(&shape, specs) })
}

fn overlaps(one: &VolumeMount, other: &VolumeMount) -> bool {
    one.name == other.name || one.path == other.path || one.written_path() == other.written_path()
}
