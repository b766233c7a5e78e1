//! The decisions about a whole run, which change more than one slot's record.
//!
//! [`reconcile`](crate::reconcile) decides each slot. A [`RunReconciler`] decides the rest, by four
//! [rules](RunRule): it expires groups, checks images before nodes are stopped, commits migrations
//! and cleans up orphans. It is pure and level-triggered too, and a call takes time proportional to
//! the number of groups, orphans and held nodes of expired groups.
//!
//! Pass each [`RunDecision`] to [`ClusterState::fold_run`], which applies its effect on the observed
//! state. Then do the rest that its variant describes, such as making a new shape live.
//!
//! ```
//! # use reconciler_core::{cost::Ledger, desired::ClusterShape, id::Fence};
//! # use reconciler_core::{observed::ClusterState, run::*, time::Timestamp};
//! fn expire(observed: &mut ClusterState, desired: &mut ClusterShape, ledger: &Ledger, now: Timestamp) {
//!     let run = RunReconciler::new(observed, desired, ledger, Fence::new(1));
//!     for decision in run.decide_by(RunRule::Expiry, now) {
//!         observed.fold_run(&decision, now);
//!         if let RunDecision::Expire(expiration) = decision {
//!             *desired = expiration.target;
//!         }
//!     }
//! }
//! ```

mod decision;
mod expiry;
pub(crate) mod images;
mod migration;
pub(crate) mod orphans;

use alloc::vec::Vec;

pub use decision::{RunDecision, RunRule};
pub use expiry::Expiration;
pub use images::ImageCheck;
pub use orphans::Spared;

use crate::{
    cost::Ledger,
    desired::ClusterShape,
    id::{Fence, LogicalNodeId},
    observed::ClusterState,
    reconcile::Known,
    time::Timestamp,
};

/// Makes the decisions about a whole run. It only borrows its inputs, so build one for each call.
#[derive(Clone, Copy, Debug)]
pub struct RunReconciler<'a> {
    observed: &'a ClusterState,
    desired: &'a ClusterShape,
    ledger: &'a Ledger,
    fence: Fence,
}

impl<'a> RunReconciler<'a> {
    /// `ledger` must be [up to date](Ledger::updated). `fence` is that of the journal: an orphan
    /// with a higher one is never destroyed.
    pub const fn new(
        observed: &'a ClusterState,
        desired: &'a ClusterShape,
        ledger: &'a Ledger,
        fence: Fence,
    ) -> Self {
        Self { observed, desired, ledger, fence }
    }

    /// The decisions of one rule. Carry them out before you ask another rule, because some of them
    /// change the desired state.
    pub fn decide_by(&self, rule: RunRule, now: Timestamp) -> Vec<RunDecision> {
        let Self { observed, desired, ledger, fence } = *self;
        match rule {
            RunRule::Expiry => expiry::decide(observed, desired, ledger, now),
            RunRule::SupplyCheck => images::decide(observed, desired, now),
            RunRule::Migration => migration::decide(observed, desired),
            RunRule::OrphanCleanup => orphans::decide(observed, desired, fence),
        }
    }

    /// The next time at which a rule decides something although no input has changed.
    pub fn next_due(&self) -> Option<Timestamp> {
        let expiry = expiry::next_due(self.observed, self.desired, self.ledger);
        expiry.into_iter().chain(self.observed.image_checks.next_due()).min()
    }

    /// The rules that act on `slot` or its orphans, as facts for its
    /// [`Explanation`](crate::reconcile::Explanation). Each fact has the [name](RunRule::name) of
    /// its rule, and says what the rule does next.
    pub fn explain(&self, slot: &LogicalNodeId) -> Vec<(&'static str, Known)> {
        let Self { observed, desired, fence, .. } = *self;
        let fact = |rule: RunRule| {
            let text = match rule {
                RunRule::Expiry => expiry::explain(desired, slot),
                RunRule::SupplyCheck => images::explain(observed, desired, slot),
                RunRule::Migration => migration::explain(desired, slot),
                RunRule::OrphanCleanup => orphans::explain(observed, desired, fence, slot),
            };
            Some((rule.name(), Known::Text(text?)))
        };
        RunRule::ALL.iter().copied().filter_map(fact).collect()
    }

    /// The decisions that follow a plan from the observed state to `after`, in which every effect
    /// has succeeded and every image has passed.
    pub(crate) fn predict(&self, after: ClusterState, now: Timestamp) -> Vec<RunDecision> {
        let mut decisions = self.decide_by(RunRule::Expiry, now);
        decisions.extend(migration::predict(after, self.desired));
        decisions.extend(self.decide_by(RunRule::OrphanCleanup, now));
        decisions
    }
}
