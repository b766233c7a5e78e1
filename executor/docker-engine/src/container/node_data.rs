//! The slot volumes of one container, as its label records them.

use std::collections::BTreeMap;

use bollard::models::{Mount, MountType, MountVolumeOptions};
use executor_kit::ledger::DataSet;
use reconciler_model::id::{LogicalNodeId, PlanHash, Uuid};
use serde::{Deserialize, Serialize};

/// Where the volume for `{data}` is mounted. The engine cannot set the owner of a volume's root, so
/// `{data}` is a directory in it.
pub const DATA_MOUNT: &str = "/levelhead";
/// The value of `{data}` in a container.
const DATA_DIR: &str = "/levelhead/data";

/// The slot volumes that a container mounts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeData {
    pub set: DataSet,
    /// Volume names by mount path.
    pub volumes: BTreeMap<String, String>,
}

impl NodeData {
    pub fn is_empty(&self) -> bool {
        self.volumes.is_empty()
    }

    /// The value of `{data}`, if the container has it.
    pub fn dir(&self) -> Option<&'static str> {
        self.volumes.contains_key(DATA_MOUNT).then_some(DATA_DIR)
    }

    pub fn mounts(&self) -> impl Iterator<Item = Mount> {
        self.volumes.iter().map(|(path, name)| Mount {
            typ: Some(MountType::VOLUME),
            source: Some(name.clone()),
            target: Some(path.clone()),
            volume_options: (path == DATA_MOUNT)
                .then(|| MountVolumeOptions { no_copy: Some(true), ..Default::default() }),
            ..Mount::default()
        })
    }
}

/// The name of the volume at `path`. The hash keeps `/a/b` and `/a-b` apart.
pub fn volume_name(run: Uuid, slot: &LogicalNodeId, set: DataSet, path: &str) -> String {
    let readable = |c: char| if c.is_ascii_alphanumeric() { c } else { '-' };
    let words: String = path.chars().take(48).map(readable).collect();
    let hash: String = PlanHash::of(path.as_bytes()).short().chars().take(8).collect();
    format!("levelhead-{run}-{}{words}-{hash}", set.name(slot))
}

/// `path` as the engine compares mount points: absolute, without empty or `.` parts.
pub fn normalized(path: &str) -> String {
    let parts: Vec<_> = path.split('/').filter(|part| !matches!(*part, "" | ".")).collect();
    format!("/{}", parts.join("/"))
}
