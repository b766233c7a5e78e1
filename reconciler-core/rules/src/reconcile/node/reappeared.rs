//! Finds resources of superseded attempts that have reappeared, so that they are destroyed.
//!
//! A resource must prove which attempt it belongs to. Its id must derive from the run, the slot and
//! an earlier attempt number, and its fence must not predate the journal's knowledge of the slot.
//! Attempt numbers are never reused, so such a resource cannot be the current node. Any other
//! resource is an orphan and is left to the operator.
//!
//! It is normally destroyed once the current attempt is ready. A power loss can also undo the removal
//! of a process's lease. That has exited and takes the slot's name, so it goes before the new lease.

use alloc::{boxed::Box, collections::BTreeMap, sync::Arc};

use crate::{
    desired::{Location, LogicalNodeSpec},
    effect::OwnedLease,
    fold::Returned,
    id::{AttemptId, AttemptOrdinal, ProviderName, Uuid},
    limits,
    observed::{GroupState, NodeRecord, NodeStage, ProviderMetadata},
};

/// The resources to destroy in a group, by slot index. At most one per slot and pass.
pub(crate) fn of(state: &GroupState, run: Uuid) -> BTreeMap<u32, Box<Returned>> {
    let mut found = BTreeMap::new();
    for (provider, owned) in state.orphans().filter(|(_, owned)| !owned.site.unproven) {
        let index = owned.slot.index;
        let Some(record) = state.record(index) else { continue };
        if !may_remove(record, provider, owned) {
            continue;
        }

        if let Some(spec) = former(record, provider, owned, run) {
            let returned = Returned { spec, lease: owned.lease.clone() };
            found.entry(index).or_insert_with(|| Box::new(returned));
        }
    }
    found
}

/// True if the slot is idle and does not need the resource, whose fence the journal knows.
fn may_remove(record: &NodeRecord, provider: &ProviderName, owned: &OwnedLease) -> bool {
    if record.second.is_some() || record.hold.is_some() || record.is_open() {
        return false;
    }
    if record.begun.is_none_or(|begun| owned.fence < begun) {
        return false;
    }

    if matches!(record.stage, NodeStage::New) {
        let site = owned.lease.handle.get(ProviderMetadata::SITE);
        let is_in_the_way = record.spec.provider == *provider && record.spec.site() == site;
        return owned.site.spent && is_in_the_way && record.deletion.is_none();
    }
    record.is_ready() && record.stage.lease().is_some_and(|lease| owned.fence <= lease.fence)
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
