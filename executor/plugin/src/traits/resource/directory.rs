//! The records of a run's resources, for the code that connects nodes to them.

use std::{
    collections::BTreeMap,
    sync::{Arc, PoisonError, RwLock},
};

use reconciler_model::{
    desired::{ClusterShape, GroupKind, NodeSpec},
    id::{GroupId, ResourceId},
    resource::ResourceRecord,
    time::Millis,
    tree::CollectTree as _,
};

use crate::traits::{KeptPath, WantedMount};

/// A shared view of the resource records. Clones see the same records.
///
/// The driver updates it before it dispatches the effects of a pass. A node is created only after
/// its resources are ready, so a provider finds each of them here.
#[derive(Clone, Debug, Default)]
pub struct ResourceDirectory {
    records: Arc<RwLock<BTreeMap<ResourceId, Arc<ResourceRecord>>>>,
    shape: Arc<RwLock<Option<Arc<ClusterShape>>>>,
    /// On a host, which has no shape: the grace periods that came with its nodes.
    graces: Arc<RwLock<BTreeMap<GroupId, Millis>>>,
    /// On a host: the mounts that came with the last effect.
    mounts: Arc<RwLock<Vec<WantedMount>>>,
}

impl ResourceDirectory {
    /// The record of a resource.
    pub fn get(&self, id: &ResourceId) -> Option<Arc<ResourceRecord>> {
        self.records.read().unwrap_or_else(PoisonError::into_inner).get(id).cloned()
    }

    /// Replaces all records.
    pub fn replace(&self, records: impl IntoIterator<Item = Arc<ResourceRecord>>) {
        let records = records.into_iter().map(|record| (record.id.clone(), record)).collect_tree();
        *self.records.write().unwrap_or_else(PoisonError::into_inner) = records;
    }

    /// Replaces the desired shape.
    pub fn set_shape(&self, shape: Arc<ClusterShape>) {
        *self.shape.write().unwrap_or_else(PoisonError::into_inner) = Some(shape);
    }

    /// The current `stop_grace` of a group. A node's spec lacks it, because a change replaces no node.
    pub fn stop_grace(&self, group: &GroupId) -> Option<Millis> {
        let shape = self.shape.read().unwrap_or_else(PoisonError::into_inner);
        let declared = shape.as_ref().and_then(|shape| Some(shape.group(group)?.policy.stop_grace));
        declared.or_else(|| self.graces.read().ok()?.get(group).copied())
    }

    /// The desired shape.
    #[doc(hidden)]
    pub fn live_shape(&self) -> Option<Arc<ClusterShape>> {
        self.shape.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The current spec of a group.
    #[doc(hidden)]
    pub fn spec(&self, group: &GroupId) -> Option<Arc<NodeSpec>> {
        let shape = self.shape.read().unwrap_or_else(PoisonError::into_inner);
        Some(Arc::clone(&shape.as_ref()?.group(group)?.spec))
    }

    /// The volumes that the desired containers write to.
    #[doc(hidden)]
    pub fn wanted_mounts(&self) -> Vec<WantedMount> {
        let Some(shape) = self.live_shape() else {
            return self.mounts.read().unwrap_or_else(PoisonError::into_inner).clone();
        };
        let mut all = Vec::new();
        for group in shape.groups().filter(|group| group.spec.shape.image.is_some()) {
            let is_job = group.policy.kind == GroupKind::Job;
            for mount in group.spec.volume_mounts().into_iter().filter(|mount| !mount.read_only) {
                let Some(kept) = KeptPath::of(&mount) else { continue };
                let Some(path) = mount.path else { continue };
                all.push(WantedMount {
                    group: group.group.clone(),
                    is_job,
                    volume: mount.name,
                    path,
                    kept,
                });
            }
        }
        all
    }

    #[doc(hidden)]
    pub fn set_wanted_mounts(&self, mounts: Vec<WantedMount>) {
        *self.mounts.write().unwrap_or_else(PoisonError::into_inner) = mounts;
    }

    #[doc(hidden)]
    pub fn insert(&self, record: ResourceRecord) {
        let mut records = self.records.write().unwrap_or_else(PoisonError::into_inner);
        records.insert(record.id.clone(), Arc::new(record));
    }

    #[doc(hidden)]
    pub fn set_stop_grace(&self, group: GroupId, grace: Millis) {
        self.graces.write().unwrap_or_else(PoisonError::into_inner).insert(group, grace);
    }
}
