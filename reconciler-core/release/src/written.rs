//! The nodes whose written files a change leaves behind, and the deploys that a database among them stops.

use crate::{
    desired::{ClusterShape, NodeSpec, RunNodeGroupSpec},
    observed::{ClusterState, NodeRecord},
};

/// True if the deploy of `file` must not leave a database behind. `dev` replaces its nodes at each save.
pub fn keeps_databases(file: &ClusterShape) -> bool {
    let origin = file.origin();
    file.run_settings().keep_databases
        && !origin.options.release.is_forced
        && origin.started_by_dev.is_none()
}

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
        if node.outage().is_some() || provider.is_some_and(|seen| seen.is_blind()) {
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
