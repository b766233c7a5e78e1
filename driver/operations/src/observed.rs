//! Helpers for the observed cluster.

use reconciler_core::{
    fold::{Fact, Verdict},
    hold::HoldCode,
    id::GroupId,
    observed::ClusterState,
    time::Timestamp,
};

/// Applies `fact` to `cluster`. Returns true if it changed anything.
pub fn fold(cluster: &mut ClusterState, fact: Fact, now: Timestamp) -> bool {
    match cluster.fold(fact, now) {
        Verdict::Applied => true,
        Verdict::Unchanged => false,
        verdict @ (Verdict::Stale | Verdict::Illegal) => {
            tracing::debug!(?verdict, "ignored a fact");
            false
        }
    }
}

/// The code of the hold on `group` as a whole.
pub fn group_hold(cluster: &ClusterState, group: &GroupId) -> Option<HoldCode> {
    cluster.group(group)?.hold().map(|hold| hold.code)
}
