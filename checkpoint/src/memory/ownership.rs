//! The ownership rows of the in-memory store.

use std::collections::BTreeMap;

use reconciler_core::{
    id::{LogicalNodeId, ProviderName, Uuid},
    ownership::{ControllerId, Demand, Identity, Ownership},
};

use crate::store::{StoreError, rules::ownership::OwnershipRows};

/// The fixed controller id of the in-memory store.
pub(crate) fn controller() -> ControllerId {
    ControllerId::of_process(0, "memory")
}

/// Ownership rows by attempt.
#[derive(Clone, Debug, Default)]
pub(crate) struct OwnershipTable(BTreeMap<Uuid, Ownership>);

impl OwnershipTable {
    /// Every row, ordered by slot and attempt.
    pub(crate) fn all(&self) -> Vec<Ownership> {
        let mut rows: Vec<_> = self.0.values().cloned().collect();
        rows.sort_by_key(|row| (row.identity.slot.clone(), row.identity.attempt.ordinal));
        rows
    }
}

impl OwnershipRows for OwnershipTable {
    type Fault = StoreError;

    fn of_slot(&mut self, slot: &LogicalNodeId) -> Result<Vec<Ownership>, StoreError> {
        Ok(self.0.values().filter(|row| row.identity.slot == *slot).cloned().collect())
    }

    fn taken(&mut self, provider: &ProviderName) -> Result<Demand, StoreError> {
        let there = self.0.values().filter(|row| row.identity.provider == *provider);
        Ok(there.fold(Demand::default(), |all, row| all.and(row.demand)))
    }

    fn put(&mut self, row: &Ownership, _is_new: bool) -> Result<(), StoreError> {
        self.0.insert(row.identity.attempt.uuid, row.clone());
        Ok(())
    }

    fn drop(&mut self, identity: &Identity) -> Result<(), StoreError> {
        self.0.remove(&identity.attempt.uuid);
        Ok(())
    }
}
