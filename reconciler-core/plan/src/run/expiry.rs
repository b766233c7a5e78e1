//! Empties the groups that have reached a limit, and retries their cleanup until it succeeds.

use alloc::{boxed::Box, format, string::String, vec::Vec};

use super::{Expiration, RunDecision};
use crate::{
    cost::{Ledger, refused_cleanups},
    desired::ClusterShape,
    id::LogicalNodeId,
    observed::ClusterState,
    placement::remember_data,
    time::Timestamp,
};

pub(super) fn decide(
    observed: &ClusterState,
    desired: &ClusterShape,
    ledger: &Ledger,
    now: Timestamp,
) -> Vec<RunDecision> {
    let due = refused_cleanups(observed, desired).into_iter().filter(|(_, at)| *at <= now);
    let retries = due.map(|(slot, _)| RunDecision::RetryCleanup(slot));
    let expiration = ledger.expire(observed, desired, now).map(|target| {
        let (before, after) = (&desired.budget().expiry, &target.budget().expiry);
        let new = after.groups.iter().filter(|(name, _)| !before.groups.contains_key(*name));
        let groups = new.map(|(name, expired)| (name.clone(), *expired)).collect();
        let spent = (after.exhausted_at != before.exhausted_at).then(|| ledger.total(now).spent);
        Expiration::new(remember_data(target, desired, observed), groups, spent)
    });
    retries.chain(expiration.map(Box::new).map(RunDecision::Expire)).collect()
}

pub(super) fn next_due(
    observed: &ClusterState,
    desired: &ClusterShape,
    ledger: &Ledger,
) -> Option<Timestamp> {
    let retries = refused_cleanups(observed, desired).into_iter().map(|(_, at)| at);
    retries.chain(ledger.next_expiry(desired)).min()
}

pub(super) fn explain(desired: &ClusterShape, slot: &LogicalNodeId) -> Option<String> {
    let limit = desired.budget().expiry.groups.get(&slot.group)?.cause.as_str();
    Some(format!("its group reached {limit}, and has no nodes until `levelhead budget clear`"))
}
