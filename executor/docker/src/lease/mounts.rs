//! The volume and bind mounts of a node.

use std::collections::HashMap;

use bollard::models::{Mount, MountType, MountVolumeOptions};
use executor_docker_engine::container::node_data::NodeData;
use reconciler_model::id::Uuid;

use crate::config::{options::Options, volumes::Volume};

/// The engine's name for a volume of one attempt.
pub(crate) fn volume_name(volume: &Volume, attempt: Uuid) -> String {
    if volume.keep {
        return volume.name.clone();
    }
    format!("levelhead-{attempt}-{}", volume.name)
}

/// The mounts of an attempt's containers. `labels` go on the volumes that are removed with it.
pub(crate) fn mounts(
    options: &Options,
    for_secrets: &[Volume],
    attempt: Uuid,
    labels: &HashMap<String, String>,
    data: Option<&NodeData>,
) -> Vec<Mount> {
    let volumes = options.volumes.iter().chain(for_secrets).map(|volume| Mount {
        target: Some(volume.path.clone()),
        source: Some(volume_name(volume, attempt)),
        typ: Some(MountType::VOLUME),
        read_only: Some(volume.read_only),
        volume_options: (!volume.keep).then(|| MountVolumeOptions {
            labels: Some(labels.clone()),
            ..MountVolumeOptions::default()
        }),
        ..Mount::default()
    });
    let binds = options.binds.iter().map(|bind| Mount {
        target: Some(bind.path.clone()),
        source: Some(bind.source.clone()),
        typ: Some(MountType::BIND),
        read_only: Some(bind.read_only),
        ..Mount::default()
    });
    let of_slot: Vec<_> = data.into_iter().flat_map(NodeData::mounts).collect();
    // A group's own mount wins over the provider's.
    let is_free = |mount: &Mount| of_slot.iter().all(|other| other.target != mount.target);
    volumes.chain(binds).filter(is_free).chain(of_slot.iter().cloned()).collect()
}

/// Describes the declared mounts, one per entry: source, path and flags.
pub(crate) fn describe(options: &Options) -> Vec<String> {
    let line = |source: &str, path: &str, read_only: bool, keep: bool| {
        let (mode, kept) = (if read_only { ":ro" } else { "" }, if keep { ":keep" } else { "" });
        format!("{}:{}{mode}{kept}", source.escape_debug(), path.escape_debug())
    };
    let volumes = options.volumes.iter().map(|it| line(&it.name, &it.path, it.read_only, it.keep));
    let binds = options.binds.iter().map(|it| line(&it.source, &it.path, it.read_only, false));
    volumes.chain(binds).collect()
}
