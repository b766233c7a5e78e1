//! How a commit changes the ownership rows.
//!
//! A row is written together with the intent to create a lease, before the provider is called. It is
//! deleted once the lease is confirmed gone. `reconciler-core` defines the transitions.

use reconciler_core::{
    effect::{CommandKind, Intent},
    id::{LogicalNodeId, ProviderName},
    observed::NodeRecord,
    ownership::{ControllerId, Demand, Identity, Ownership, OwnershipError, is_unremarkable},
    time::Timestamp,
};

use crate::{
    model::record::RecordWrite,
    store::{Shortfall, StoreError},
};

/// Rows of attempts, as a law asks for them.
pub(crate) trait OwnershipRows {
    /// Why a row could not be read or written.
    type Fault: From<StoreError>;

    /// The rows of a slot.
    fn of_slot(&mut self, slot: &LogicalNodeId) -> Result<Vec<Ownership>, Self::Fault>;

    /// What all attempts take of a provider.
    fn taken(&mut self, provider: &ProviderName) -> Result<Demand, Self::Fault>;

    /// Writes a row; `is_new` if there was none of its attempt.
    fn put(&mut self, row: &Ownership, is_new: bool) -> Result<(), Self::Fault>;

    /// Drops a row.
    fn drop(&mut self, identity: &Identity) -> Result<(), Self::Fault>;
}

/// Applies what an intent means for what its attempt owns; `at` is when it is written.
pub(crate) fn intend<P: OwnershipRows>(
    rows: &mut P,
    intent: &Intent,
    controller: &ControllerId,
    at: Timestamp,
) -> Result<(), P::Fault> {
    let kind = intent.action.kind();
    let (creates, destroys) = (kind == CommandKind::CreateLease, kind == CommandKind::DestroyLease);
    if !creates && !destroys {
        return Ok(());
    }
    let of_slot = rows.of_slot(&intent.slot)?;
    let same = of_slot.into_iter().find(|row| row.identity.attempt.uuid == intent.attempt.uuid);
    let before = same.as_ref().map(|row| row.demand);
    let row = match same {
        Some(row) => Some(row.intended(intent, controller).map_err(refused)?),
        None => Ownership::begun(intent, controller),
    };
    let Some(row) = row else { return Ok(()) };
    if let Some(admission) = intent.admission.as_deref().filter(|_| creates) {
        if at > admission.until {
            return Err(StoreError::AdmissionOver(intent.slot.clone()).into());
        }
        // A repeat for an attempt that has its room already takes nothing twice.
        let taken = rows.taken(&intent.provider)?.less(before.unwrap_or_default());
        if let Some(resource) = admission.capacity.lacks(&taken, &row.demand) {
            return Err(StoreError::NoCapacity(Box::new(Shortfall {
                slot: intent.slot.clone(),
                provider: intent.provider.clone(),
                resource,
                asked: row.demand.get(resource),
                used: taken.get(resource),
                capacity: admission.capacity.get(resource),
            }))
            .into());
        }
    }
    rows.put(&row, before.is_none())
}

/// Applies what a written record means for what its attempts own.
pub(crate) fn record<P: OwnershipRows>(rows: &mut P, write: &RecordWrite) -> Result<(), P::Fault> {
    let (slot, record): (_, Option<&NodeRecord>) = match write {
        // A node on its way up and one that serves change nothing here, and are most of what is written.
        RecordWrite::Put(record) if is_unremarkable(record) => return Ok(()),
        RecordWrite::Put(record) => (&record.slot, Some(record)),
        RecordWrite::Remove(slot) => (slot, None),
    };
    for row in rows.of_slot(slot)? {
        match row.clone().recorded(record).map_err(refused)? {
            None => rows.drop(&row.identity)?,
            Some(after) if after != row => rows.put(&after, false)?,
            Some(_same) => {}
        }
    }
    Ok(())
}

fn refused<F: From<StoreError>>(error: OwnershipError) -> F {
    StoreError::Ownership(Box::new(error)).into()
}
