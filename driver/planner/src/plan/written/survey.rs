//! Chooses the nodes and the volumes to ask for their files, and sums up the reports by group.

use std::collections::{BTreeMap, BTreeSet};

use executor_plugin::{ContainerFiles, KeptPath, Replaced, Warning, Written, WrittenFiles};
use reconciler_core::{
    desired::{ClusterShape, NodeSpec, RunNodeGroupSpec},
    id::{Fence, GroupId, LogicalNodeId, ProviderName, ResourceName, RunName, Uuid},
    observed::{ClusterState, NodeRecord},
    release,
    resource::ResourceRecord,
};

/// The nodes to ask, by provider.
pub type Nodes = BTreeMap<ProviderName, Vec<Replaced>>;

/// The places whose files decide whether a change would lose data.
#[derive(Debug)]
pub struct Survey {
    pub run: (Uuid, RunName),
    pub fence: Fence,
    pub nodes: Nodes,
    pub volumes: Vec<ResourceRecord>,
}

impl Survey {
    pub(crate) fn is_empty(&self) -> bool {
        self.nodes.is_empty() && self.volumes.is_empty()
    }
}

/// The result of a [`Survey`].
#[derive(Debug, Default)]
pub struct Surveyed {
    /// The files that the nodes wrote outside their volumes.
    pub reports: Vec<Warning>,
    pub volumes_without_data: BTreeSet<ResourceName>,
}

/// The nodes that may have written files, and that are `wanted` given their group in `target`.
pub fn nodes(
    cluster: &ClusterState,
    target: &ClusterShape,
    wanted: impl Fn(&NodeRecord, &RunNodeGroupSpec) -> bool,
) -> Nodes {
    let mut all = Nodes::new();
    for (node, next) in release::writers(cluster, target) {
        if !wanted(node, next) {
            continue;
        }

        let settings = target.settings(&next.group);
        let mut mounts = next.spec.volume_mounts();
        mounts.retain(|mount| !mount.read_only && can_fill(&node.spec, &mount.name, target));
        all.entry(node.spec.provider.clone()).or_default().push(Replaced {
            request: node.request(target.uuid),
            lease: node.stage.lease().cloned(),
            volumes: mounts.iter().filter_map(KeptPath::of).collect(),
            scratch: settings.map(|settings| settings.scratch.clone()).unwrap_or_default(),
        });
    }
    all
}

/// True if `volume` can start with the files of `node`, which takes a volume on the same machine.
fn can_fill(node: &NodeSpec, volume: &ResourceName, target: &ClusterShape) -> bool {
    let Some(volume) = target.volume(volume) else { return false };
    if volume.external && node.shape.image.is_some() {
        return false;
    }
    volume.provider == node.provider && (volume.site.is_none() || volume.site == host_of(node))
}

fn host_of(node: &NodeSpec) -> Option<String> {
    node.location()?.site
}

/// Where a group's nodes have written their files.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Place {
    #[default]
    Release,
    Container,
    Pod,
}

/// The files of one group that no volume will get, unless a field says otherwise.
#[derive(Default)]
pub(super) struct GroupFiles {
    pub(super) place: Place,
    /// The paths that a volume can take over as they are. In a release, that includes files.
    pub(super) folders: WrittenFiles,
    /// The files of containers that are among those of the image.
    pub(super) beside_code: WrittenFiles,
    /// The databases in both, by their own paths.
    pub(super) databases: WrittenFiles,
    /// The files of containers that new volumes will get.
    pub(super) for_volumes: WrittenFiles,
    /// True if a container's files could not all be read.
    pub(super) is_partial: bool,
    /// A node that could not be asked.
    pub(super) unknown: Option<LogicalNodeId>,
    /// The slots whose containers have more than is archived.
    pub(super) over_limit: Vec<String>,
    /// A node that has such files, by preference a database, and its host.
    pub(super) slot: Option<LogicalNodeId>,
    pub(super) host: Option<String>,
    /// True if the successors run in another way or on another provider, so no volume can start with the files.
    pub(super) is_moving: bool,
}

impl GroupFiles {
    pub(super) fn lacking(&self) -> WrittenFiles {
        let mut lacking = self.folders.clone();
        lacking.add(self.beside_code.clone());
        lacking
    }

    /// Returns true if the report has files that no volume will get.
    fn add(&mut self, slot: &LogicalNodeId, written: &Written) -> bool {
        match written {
            Written::InUse(files) => {
                self.folders.add(files.clone());
                !files.is_empty()
            }
            Written::InPod(files) => {
                self.place = Place::Pod;
                self.folders.add(files.clone());
                !files.is_empty()
            }
            Written::InContainer(files) => {
                self.place = Place::Container;
                self.for_volumes.add(files.for_volumes.clone());
                self.folders.add(files.folders.clone());
                self.beside_code.add(files.beside_code.clone());
                self.is_partial |= files.is_partial;

                let bytes = files.folders.bytes() + files.beside_code.bytes();
                if bytes > ContainerFiles::KEPT_BYTES_MAX {
                    self.over_limit.push(slot.to_string());
                }
                !files.folders.is_empty() || !files.beside_code.is_empty()
            }
            Written::Databases(files) => {
                self.databases.add(files.clone());
                !files.is_empty()
            }
            Written::Unknown => {
                self.unknown = Some(slot.clone());
                false
            }
            Written::LeftBehind { .. } | Written::Missing(_) => false,
        }
    }
}

pub(super) fn by_group<'a>(
    reports: &'a [Warning],
    cluster: &ClusterState,
    target: &ClusterShape,
) -> BTreeMap<&'a GroupId, GroupFiles> {
    let mut groups: BTreeMap<_, GroupFiles> = BTreeMap::new();
    for Warning { slot, written, .. } in reports {
        let Some(written) = written else { continue };
        let Some(node) = cluster.record(slot) else { continue };
        let Some(next) = target.group(&slot.group) else { continue };

        let group = groups.entry(&slot.group).or_default();
        let had_database = !group.databases.is_empty();
        if group.add(slot, written) && !had_database {
            group.slot = Some(slot.clone());
            group.host = host_of(&node.spec);
            group.is_moving = node.spec.provider != next.spec.provider
                || node.spec.shape.image.is_some() != next.spec.shape.image.is_some();
        }
    }
    groups
}
