//! The controller's share of the budget: it keeps the ledger current, and counts restarts.

use std::sync::Arc;

use checkpoint::{
    model::event::Subject,
    store::{Commit, ResourceWrite},
};
use reconciler_core::{
    cost::Ledger, id::Generation, observed::ClusterState, reconcile::ReconcilePlan,
    run_record::RunRecord, time::Timestamp,
};

use super::state::Controller;

/// The ledger, and the work on it that lies between two commits.
pub struct Spend {
    pub ledger: Ledger,
    /// True if the ledger has changed since the last commit.
    is_unwritten: bool,
    /// The generation that the cluster's prices are for.
    priced: Option<Generation>,
    /// The record of the run as the journal has it. It travels to the store with the ledger.
    stored_record: Arc<RunRecord>,
}

impl Spend {
    pub fn restore(ledger: Ledger, cluster: &mut ClusterState) -> Self {
        let mut prices = cluster.prices().clone();
        prices.last_orphans = ledger.orphan_prices();
        cluster.set_prices(prices);
        cluster.set_restarts(ledger.restarts().to_vec());
        Self {
            ledger,
            is_unwritten: false,
            priced: None,
            stored_record: Arc::clone(cluster.run_record()),
        }
    }
}

impl Controller {
    pub const fn ledger(&self) -> &Ledger {
        &self.spend.ledger
    }

    /// Asks the providers for the highest prices of a new generation.
    pub(crate) fn update_prices(&mut self) {
        let generation = self.shape().generation;
        if self.spend.priced.replace(generation) != Some(generation) {
            self.cluster
                .set_prices(self.providers.fit().prices(&self.cluster, self.desired.shape()));
        }
    }

    /// Brings the ledger up to date. Returns true if it or the run's record needs a commit.
    pub fn update_ledger(&mut self, now: Timestamp) -> bool {
        self.update_prices();
        self.spend.is_unwritten |= self.spend.ledger.refund(&mut self.cluster, now);
        if let Some(ledger) = self.ledger().updated(&self.cluster, self.shape(), now) {
            (self.spend.ledger, self.spend.is_unwritten) = (ledger, true);
        }
        self.spend.is_unwritten || (self.is_driving() && self.has_new_record())
    }

    fn has_new_record(&self) -> bool {
        *self.cluster.run_record() != self.spend.stored_record
    }

    /// For a store that keeps no ledger, as those written against release 0.1: it gets the history in the shape.
    pub fn store_history_in_shape(&self, commit: &mut Commit) {
        if commit.shape.is_some() || (self.has_new_record() && !self.shape().is_blank()) {
            self.desired.store_with(self.cluster.run_record(), commit);
        }
    }

    /// Takes the ledger with the run's record, if either must be written together with the commit at `now`.
    pub fn take_ledger_write(&mut self, now: Timestamp) -> Option<ResourceWrite> {
        self.update_ledger(now);
        let is_unwritten = std::mem::take(&mut self.spend.is_unwritten);
        let record = self.cluster.run_record();
        if !is_unwritten && !self.has_new_record() {
            return None;
        }
        self.spend.stored_record = Arc::clone(record);
        let mut ledger = self.spend.ledger.clone();
        if **record != RunRecord::default() {
            ledger.run_record = Some(Arc::clone(record));
        }
        Some(ResourceWrite::Ledger(Arc::new(ledger)))
    }

    /// Counts the restarts of `plan`, and adds an event if they use up the restart budget.
    pub(super) fn spend_restarts(&mut self, plan: &ReconcilePlan, commit: &mut Commit) {
        let (shape, now) = (self.desired.shape(), commit.at);
        if self.cluster.spend_restarts(plan, shape, now) > 0
            && let Some(budget) = &shape.run_settings().restart_budget
            && budget.blocks_until(self.cluster.restarts(), 0, now).is_some()
        {
            let (attempts, window) = (budget.attempts, budget.window);
            let text = format!(
                "the restart budget of {attempts} per {window} is used up; further restarts wait"
            );
            self.recorder.record(Subject::Run, "budget", &text, now, commit);
        }
    }
}
