//! Read-only access to the controller's state.

use std::sync::Arc;

use driver_operations::table::Operations;
use reconciler_core::{
    cost::Ledger,
    desired::ClusterShape,
    observed::ClusterState,
    reconcile::{ConvergenceStatus, standing},
};

use super::providers::ProviderInfo;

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
    pub cluster: &'a ClusterState,
    pub shape: &'a Arc<ClusterShape>,
    pub operations: &'a Operations,
    pub providers: &'a ProviderInfo,
    pub ledger: &'a Ledger,
    pub mode: Mode,
    /// True if the driver makes the edit itself.
    pub is_automatic: bool,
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
