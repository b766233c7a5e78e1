//! Tells the state on which providers a crash loop is retried.

use crate::{
    id::ProviderName,
    observed::{ClusterState, NodeRecord},
    time::Timestamp,
};
use alloc::{boxed::Box, collections::BTreeMap, sync::Arc, vec::Vec};

impl ClusterState {
    /// Enables retries of crash loops on `providers`, each with whether it allows unlimited
    /// retries.
    ///
    /// A provider that rents a machine for each attempt should not allow them: only its outages are
    /// retried then. A crash loop on a provider that is not listed stays held until it is released.
    #[must_use]
    pub fn with_retries(mut self, providers: BTreeMap<ProviderName, bool>, now: Timestamp) -> Self {
        let records = self.groups().flat_map(|(_, group)| group.records());
        let changed = records.filter_map(|record| {
            let retries = record.restored_retries(*providers.get(&record.spec.provider)?)?;
            (record.retries.as_deref() != Some(&retries)).then(|| {
                let mut record = NodeRecord::clone(record);
                record.retries = Some(Box::new(retries));
                record
            })
        });
        for record in changed.collect::<Vec<_>>() {
            self.migrated.insert(record.slot.clone());
            self.put(record, now);
        }
        self.retry_providers = Arc::new(providers);
        self.resumed_at = now;
        self
    }
}
