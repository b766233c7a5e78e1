//! Finds resources of superseded attempts that have reappeared, so that they are destroyed.
//!
//! A resource must prove which attempt it belongs to. Its id must derive from the run, the slot and
//! an earlier attempt number, and its fence must not predate the journal's knowledge of the slot.
//! Attempt numbers are never reused, so such a resource cannot be the current node. Any other
//! resource is an orphan and is left to the operator.

use alloc::{boxed::Box, collections::BTreeMap, sync::Arc};

use crate::{
    desired::{Location, LogicalNodeSpec},
    effect::OwnedLease,
    fold::Returned,
    id::{AttemptId, AttemptOrdinal, ProviderName, Uuid},
    limits,
    observed::{GroupState, NodeRecord, ProviderMetadata},
};

/// The resources to destroy in a group, by slot index. At most one per slot and pass.
pub(crate) fn of(state: &GroupState, run: Uuid) -> BTreeMap<u32, Box<Returned>> {
    let mut found = BTreeMap::new();
    for (provider, owned) in state.orphans().filter(|(_, owned)| !owned.site.unproven) {
        let index = owned.slot.index;
        let record = state.record(index).filter(|record| serves_alone(record, owned));
        let former = record.and_then(|record| former(record, provider, owned, run));
        if let Some(spec) = former {
            let returned = Returned { spec, lease: owned.lease.clone() };
            found.entry(index).or_insert_with(|| Box::new(returned));
        }
    }
    found
}

/// True if the current attempt is ready and idle, and the resource has a fence that the journal
/// knows for this slot.
fn serves_alone(record: &NodeRecord, owned: &OwnedLease) -> bool {
    let lease = record.stage.lease();
    let alone = record.second.is_none() && record.hold.is_none() && !record.is_open();
    let known = record
        .begun
        .zip(lease)
        .is_some_and(|(begun, lease)| (begun..=lease.fence).contains(&owned.fence));
    record.is_ready() && alone && known
}

/// The spec of the earlier attempt that `owned` belongs to, if any.
fn former(
    record: &NodeRecord,
    provider: &ProviderName,
    owned: &OwnedLease,
    run: Uuid,
) -> Option<LogicalNodeSpec> {
    let before = (1..record.attempt.ordinal.get()).rev().take(limits::FORMER_ATTEMPTS);
    let ids =
        before.map(|n| AttemptId::derive(run, &record.slot, record.born, AttemptOrdinal::new(n)));
    let attempt = ids.into_iter().find(|id| id.uuid == owned.attempt)?;
    let (mut spec, mut revision) = (Arc::clone(&record.spec), record.revision);
    if spec.is_placed() {
        let site = owned.lease.handle.get(ProviderMetadata::SITE).map(Into::into);
        spec = Arc::new(spec.declared().at(&Location::new(provider.clone(), site)));
    } else if spec.provider != *provider {
        Arc::make_mut(&mut spec).provider = provider.clone();
        revision = spec.revision();
    }
    Some(LogicalNodeSpec {
        slot: record.slot.clone(),
        attempt,
        born: record.born,
        spec,
        policy: Arc::clone(&record.policy),
        revision,
        round: record.round,
    })
}
