//! Decides when groups expire, and keeps them expired.
//!
//! An expired group has a count of zero in the live shape, so the ordinary rules remove its nodes.

use alloc::vec::Vec;

use super::{Ledger, price};
use crate::{
    desired::{ClusterShape, ExpiredGroup, Expiry, ExpiryCause, RunNodeGroupSpec},
    hold::HoldCode,
    id::{GroupId, LogicalNodeId},
    money::Money,
    observed::{ClusterState, NodeRecord},
    time::{Millis, Timestamp},
};

/// The time after which a destroy that the provider refused is tried again.
const CLEANUP_RETRY: Millis = Millis::from_secs(30);

impl Ledger {
    /// When the next limit is reached.
    pub fn next_expiry(&self, shape: &ClusterShape) -> Option<Timestamp> {
        let groups = shape.budget().ttl.keys().filter(|it| !self.closing.contains(it));
        let ends = groups.filter_map(|group| self.ttl_ends(shape, group));
        ends.chain(self.total_ends(shape)).min()
    }

    /// The next generation, if a limit is reached at `now`. The ledger must be up to date.
    pub fn expire(
        &self,
        state: &ClusterState,
        live: &ClusterShape,
        now: Timestamp,
    ) -> Option<ClusterShape> {
        self.next_expiry(live).filter(|at| *at <= now)?;
        let mut expiry = live.budget().expiry.clone();
        if self.total_ends(live).is_some_and(|at| at <= now) {
            expiry.exhausted_at = Some(now);
        }
        for name in live.budget().ttl.keys().filter(|it| !self.closing.contains(it)) {
            if self.ttl_ends(live, name).is_some_and(|at| at <= now) {
                mark(&mut expiry, name, ExpiryCause::Ttl, now);
            }
        }
        let next = live.without_expiry().at_generation(live.generation.next());
        Some(keeping_expiry(&next, expiry, state))
    }
}

/// `target` with the expired groups at a count of zero. Nothing in `target` may be expired yet.
///
/// While `max_total` is exhausted, every group that rents machines is expired, even a new one.
pub fn keeping_expiry(
    target: &ClusterShape,
    mut expiry: Expiry,
    state: &ClusterState,
) -> ClusterShape {
    if let Some(at) = expiry.exhausted_at {
        for group in target.groups().filter(|group| rents(group, target, state)) {
            mark(&mut expiry, &group.group, ExpiryCause::MaxTotal, at);
        }
    }
    target.expired(expiry)
}

fn mark(expiry: &mut Expiry, group: &GroupId, cause: ExpiryCause, at: Timestamp) {
    expiry.groups.entry(group.clone()).or_insert(ExpiredGroup::new(cause, at, 0));
}

/// True if a provider of the group may charge for a lease, or one of its leases may cost money.
fn rents(group: &RunNodeGroupSpec, shape: &ClusterShape, state: &ClusterState) -> bool {
    let (prices, free) = (state.prices(), Some(Money::ZERO));
    let records = state.group(&group.group).into_iter().flat_map(|seen| seen.records());
    let mut attempts = records.flat_map(|record| record.attempts());
    let mut providers = shape.placement().providers_of(&group.group, &group.spec).iter();
    providers.any(|provider| prices.highest(provider, group.revision) != free)
        || attempts.any(|attempt| attempt.may_own() && price::of_attempt(attempt, prices) != free)
}

/// The slots that are rented or have expired, and whose provider refused to destroy them, each with the
/// time at which its hold is to be released. Nobody may be there to release it, and the lease
/// still costs money.
pub fn refused_cleanups(
    state: &ClusterState,
    shape: &ClusterShape,
) -> Vec<(LogicalNodeId, Timestamp)> {
    let groups = state.groups().filter(|(_, group)| group.held() > 0);
    let records = groups.flat_map(|(_, group)| group.records());
    let refused = |attempt: &NodeRecord| {
        let hold = attempt.hold.as_ref().filter(|hold| hold.code == HoldCode::CleanupRefused)?;
        let is_idle = attempt.retry.is_none() && !attempt.is_open();
        let is_urgent = state.prices().providers.contains_key(&attempt.spec.provider)
            || shape.budget().expiry.groups.contains_key(&attempt.slot.group);
        (is_idle && is_urgent).then(|| (attempt.slot.clone(), hold.since.after(CLEANUP_RETRY)))
    };
    records.filter_map(|record| record.attempts().find_map(refused)).collect()
}
