//! The records of a run's resources, for the code that connects nodes to them.

use std::{
    collections::BTreeMap,
    sync::{Arc, PoisonError, RwLock},
};

use reconciler_core::{id::ResourceId, resource::ResourceRecord};

/// A shared view of the resource records. Clones see the same records.
///
/// The driver updates it before it dispatches the effects of a pass. A node is created only after
/// its resources are ready, so a provider finds each of them here.
#[derive(Clone, Debug, Default)]
pub struct ResourceDirectory(Arc<RwLock<BTreeMap<ResourceId, Arc<ResourceRecord>>>>);

impl ResourceDirectory {
    /// The record of a resource.
    pub fn get(&self, id: &ResourceId) -> Option<Arc<ResourceRecord>> {
        self.0.read().unwrap_or_else(PoisonError::into_inner).get(id).cloned()
    }

    /// Replaces all records.
    pub fn replace(&self, records: impl IntoIterator<Item = Arc<ResourceRecord>>) {
        let records = records.into_iter().map(|record| (record.id.clone(), record)).collect();
        *self.0.write().unwrap_or_else(PoisonError::into_inner) = records;
    }
}
