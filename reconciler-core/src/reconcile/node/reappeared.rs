//! Resources of attempts that another one has taken over from, and that are there again: they go (C9).
//!
//! Which attempt a resource is of is proven by its identity, which is derived from the run, the slot and the ordinal, and
//! by its fence, which is not older than what the journal knows of the slot: a number that was used before is never used
//! again, so who bears it is not the node any more. What proves no such identity is nobody's, and is left to a person.

use alloc::{boxed::Box, collections::BTreeMap, sync::Arc};

use crate::{
    desired::LogicalNodeSpec,
    effect::OwnedLease,
    fold::Returned,
    id::{AttemptId, AttemptOrdinal, ProviderName, Uuid},
    limits,
    observed::{GroupState, NodeRecord},
};

/// What is to be ended of a group, by the index of its slot; one at a time for each.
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

/// True where another attempt serves, and a controller made what came back that the journal has heard of.
fn serves_alone(record: &NodeRecord, owned: &OwnedLease) -> bool {
    let lease = record.stage.lease();
    let alone = record.second.is_none() && record.hold.is_none() && !record.is_open();
    let known = record
        .begun
        .zip(lease)
        .is_some_and(|(begun, lease)| (begun..=lease.fence).contains(&owned.fence));
    record.is_ready() && alone && known
}

/// The attempt before the present one that `owned` is of, as what is to go.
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
    if spec.provider != *provider {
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
