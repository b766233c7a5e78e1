//! The ownership rows of the in-memory store.

use reconciler_model::{
    id::{LogicalNodeId, ProviderName},
    ownership::{Demand, Identity, Ownership},
};

use super::state::State;
use crate::store::{StoreError, rules::ownership::OwnershipRows};

impl OwnershipRows for State {
    type Fault = StoreError;

    fn of_slot(&mut self, slot: &LogicalNodeId) -> Result<Vec<Ownership>, StoreError> {
        Ok(self.ownership.values().filter(|row| row.identity.slot == *slot).cloned().collect())
    }

    fn taken(&mut self, provider: &ProviderName) -> Result<Demand, StoreError> {
        let there = self.ownership.values().filter(|row| row.identity.provider == *provider);
        Ok(there.fold(Demand::default(), |all, row| all.and(row.demand)))
    }

    fn put(&mut self, row: &Ownership, _is_new: bool) -> Result<(), StoreError> {
        self.ownership.insert(row.identity.attempt.uuid, row.clone());
        Ok(())
    }

    fn drop(&mut self, identity: &Identity) -> Result<(), StoreError> {
        self.ownership.remove(&identity.attempt.uuid);
        Ok(())
    }
}
