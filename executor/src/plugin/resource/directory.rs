//! The records of a run's resources, for the code that connects nodes to them.

use std::{
    collections::BTreeMap,
    sync::{Arc, PoisonError, RwLock},
};

use reconciler_core::{
    desired::ClusterShape,
    id::{GroupId, ResourceId},
    resource::ResourceRecord,
    time::Millis,
};

/// A shared view of the resource records. Clones see the same records.
///
/// The driver updates it before it dispatches the effects of a pass. A node is created only after
/// its resources are ready, so a provider finds each of them here.
#[derive(Clone, Debug, Default)]
pub struct ResourceDirectory {
    records: Arc<RwLock<BTreeMap<ResourceId, Arc<ResourceRecord>>>>,
    shape: Arc<RwLock<Option<Arc<ClusterShape>>>>,
}

impl ResourceDirectory {
    /// The record of a resource.
    pub fn get(&self, id: &ResourceId) -> Option<Arc<ResourceRecord>> {
        self.records.read().unwrap_or_else(PoisonError::into_inner).get(id).cloned()
    }

    /// Replaces all records.
    pub fn replace(&self, records: impl IntoIterator<Item = Arc<ResourceRecord>>) {
        let records = records.into_iter().map(|record| (record.id.clone(), record)).collect();
        *self.records.write().unwrap_or_else(PoisonError::into_inner) = records;
    }

    /// Replaces the desired shape.
    pub fn set_shape(&self, shape: Arc<ClusterShape>) {
        *self.shape.write().unwrap_or_else(PoisonError::into_inner) = Some(shape);
    }

    /// The current `stop_grace` of a group. A node's spec lacks it, because a change replaces no node.
    pub fn stop_grace(&self, group: &GroupId) -> Option<Millis> {
        let shape = self.shape.read().unwrap_or_else(PoisonError::into_inner);
        Some(shape.as_ref()?.group(group)?.policy.stop_grace)
    }
}
