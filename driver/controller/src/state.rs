//! Read-only access to the controller's state, and helpers for the observed cluster.

use std::sync::Arc;

use reconciler_core::{
    cost::Ledger,
    desired::ClusterShape,
    fold::{Fact, Verdict},
    hold::HoldCode,
    id::GroupId,
    observed::ClusterState,
    reconcile::{ConvergenceStatus, standing},
    time::Timestamp,
};

use super::{operation::table::Operations, providers::ProviderInfo};

/// Whether the driver makes decisions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// Facts are applied, but nothing is decided until a plan is confirmed.
    ObserveOnly,
    /// The driver reconciles towards the live shape.
    Driving,
}

/// A read-only view of the state from which edits are validated and planned.
#[derive(Clone, Copy)]
pub struct StateRef<'a> {
    pub(crate) cluster: &'a ClusterState,
    pub(crate) shape: &'a Arc<ClusterShape>,
    pub(crate) operations: &'a Operations,
    pub(crate) providers: &'a ProviderInfo,
    pub(crate) ledger: &'a Ledger,
    pub(crate) mode: Mode,
    /// True if the driver makes the edit itself.
    pub(crate) is_automatic: bool,
}

impl StateRef<'_> {
    /// The node counts, if the run has converged.
    pub fn converged(&self) -> Option<ConvergenceStatus> {
        let rolled_back = self.operations.rolling_back().next().is_some()
            || self.shape.failed_updates().next().is_some();
        let is_expired = self.shape.budget().expiry.withheld().next().is_some();
        (!rolled_back && !is_expired)
            .then(|| standing(self.cluster, self.shape))
            .filter(|it| it.converged)
    }
}

/// Applies `fact` to `cluster`. Returns true if it changed anything.
pub(crate) fn fold(cluster: &mut ClusterState, fact: Fact, now: Timestamp) -> bool {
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
pub(crate) fn group_hold(cluster: &ClusterState, group: &GroupId) -> Option<HoldCode> {
    cluster.group(group)?.hold().map(|hold| hold.code)
}
