//! How a commit changes the ownership rows.
//!
//! A row is written together with the intent to create a lease, before the provider is called. It
//! is deleted once the lease is confirmed gone. `reconciler-core` defines the transitions.

use reconciler_model::{
    effect::{CommandKind, Intent},
    id::{Fence, LogicalNodeId, ProviderName},
    observed::NodeRecord,
    ownership::{ControllerId, Demand, Identity, Ownership, OwnershipError, is_unremarkable},
    time::Timestamp,
};

use crate::{
    model::record::RecordWrite,
    store::{Shortfall, StoreError},
};

/// A store's access to its ownership rows.
pub trait OwnershipRows {
    type Fault: From<StoreError>;

    fn of_slot(&mut self, slot: &LogicalNodeId) -> Result<Vec<Ownership>, Self::Fault>;

    /// The total resources held at `provider`.
    fn taken(&mut self, provider: &ProviderName) -> Result<Demand, Self::Fault>;

    /// Writes a row. `is_new` is true if the attempt had none.
    fn put(&mut self, row: &Ownership, is_new: bool) -> Result<(), Self::Fault>;

    /// Deletes a row.
    fn drop(&mut self, identity: &Identity) -> Result<(), Self::Fault>;
}

/// Updates the ownership row of an intent's attempt, and checks its admission. `at` is the time of
/// the commit.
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
        // A retry must not count the attempt's own capacity twice.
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

/// Gives an attempt that has got the machine of another one its row, since it has no create.
///
/// A predecessor in the same slot loses its row here. One in another slot is recorded as released.
pub(crate) fn inherit<P: OwnershipRows>(
    rows: &mut P,
    write: &RecordWrite,
    controller: &ControllerId,
    fence: Fence,
) -> Result<(), P::Fault> {
    let RecordWrite::Put(record) = write else { return Ok(()) };
    if !record.job().is_some_and(|job| job.is_inherited) {
        return Ok(());
    }
    let Some(own) = Ownership::found(record, controller, fence) else { return Ok(()) };
    let known = rows.of_slot(&record.slot)?;
    if known.iter().any(|row| row.identity.attempt == record.attempt) {
        return Ok(());
    }
    for row in known.iter().filter(|row| record.of_attempt(row.identity.attempt).is_none()) {
        rows.drop(&row.identity)?;
    }
    rows.put(&own, true)
}

/// Updates the ownership rows of a slot after its record was written.
pub(crate) fn record<P: OwnershipRows>(rows: &mut P, write: &RecordWrite) -> Result<(), P::Fault> {
    let (slot, record): (_, Option<&NodeRecord>) = match write {
        // Fast path for the common case: a starting or serving node changes no ownership.
        RecordWrite::Put(record) if is_unremarkable(record) => return Ok(()),
        RecordWrite::Put(record) => (&record.slot, Some(record)),
        RecordWrite::Remove(slot) => (slot, None),
    };
    let all = rows.of_slot(slot)?;
    let newest = all.iter().map(|row| row.identity.attempt.ordinal).max();
    for row in all {
        // In journals of earlier releases, `host forget` has left such rows beside their successors'.
        let attempt = row.identity.attempt;
        let is_replaced = Some(attempt.ordinal) < newest && row.tenure.deleting_at.is_none();
        if is_replaced && record.is_some_and(|it| it.of_attempt(attempt).is_none()) {
            rows.drop(&row.identity)?;
            continue;
        }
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
