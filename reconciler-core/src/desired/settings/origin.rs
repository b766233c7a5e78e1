//! The config file that a shape was last applied from, and which reloads of it can destroy
//! something.

use alloc::string::String;

use serde::{Deserialize, Serialize};

use crate::desired::{ClusterShape, RunNodeGroupSpec, compact_serde};

/// Where a run's shape was last applied from. It is journaled with the shape, and is not part of
/// the shape's content.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Origin {
    /// The absolute path of the file, with links unresolved.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// A digest of the shape that the file declared. Comments and formatting do not change it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub declared: Option<String>,
    /// True from `down` until a file or a count is applied again.
    #[serde(skip_serializing_if = "compact_serde::is_default")]
    pub down: bool,
}

impl Origin {
    pub(crate) const NONE: Self = Self { path: None, declared: None, down: false };
}

impl ClusterShape {
    /// True if going from this shape to `next` would remove, replace or stop a node, change what its
    /// exit means, or remove or change a resource.
    pub fn is_disrupted_by(&self, next: &Self) -> bool {
        let keeps = |old: &RunNodeGroupSpec, new: &RunNodeGroupSpec| {
            new.count >= old.count
                && new.revision == old.revision
                && new.policy.kind == old.policy.kind
                && new.power.off_count(old.count) <= old.power.off_count(old.count)
        };
        let mut with_nodes = self.groups().filter(|old| old.count > 0);
        let mut resources = self.resources().iter().filter(|_| !self.origin().down);
        with_nodes.any(|old| next.group(&old.group).is_none_or(|new| !keeps(old, new)))
            || resources.any(|(id, old)| next.resources().get(id) != Some(old))
    }
}
