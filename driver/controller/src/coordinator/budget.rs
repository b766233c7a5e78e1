//! The controller's share of the budget: it keeps the ledger current, and carries out expiries.

use std::{collections::BTreeSet, sync::Arc};

use checkpoint::{
    model::event::Subject,
    store::{Commit, ResourceWrite},
};
use driver_protocol::{
    Edit,
    requester::{Frontend, Requester},
};
use reconciler_core::{
    cost::{Ledger, refused_cleanups},
    desired::{ClusterShape, ExpiryCause},
    fold::Fact,
    id::{Generation, GroupId, PlanHash},
    observed::ClusterState,
    placement::remember_data,
    reconcile::ReconcilePlan,
    time::Timestamp,
};

use super::state::Controller;

/// The ledger, and the work on it that lies between two commits.
pub struct Spend {
    pub ledger: Ledger,
    /// True if the ledger has changed since the last commit.
    is_unwritten: bool,
    /// The generation that the cluster's prices are for.
    priced: Option<Generation>,
}

impl Spend {
    pub fn restore(ledger: Ledger, cluster: &mut ClusterState) -> Self {
        let mut prices = cluster.prices().clone();
        prices.last_orphans = ledger.orphan_prices();
        cluster.set_prices(prices);
        cluster.set_restarts(ledger.restarts().to_vec());
        Self { ledger, is_unwritten: false, priced: None }
    }
}

impl Controller {
    pub const fn ledger(&self) -> &Ledger {
        &self.spend.ledger
    }

    /// Asks the providers for the highest prices of a new generation.
    pub(super) fn update_prices(&mut self) {
        let generation = self.shape().generation;
        if self.spend.priced.replace(generation) != Some(generation) {
            self.cluster
                .set_prices(self.providers.fit().prices(&self.cluster, self.desired.shape()));
        }
    }

    /// Brings the ledger up to date. Returns true if it needs a commit.
    pub fn update_ledger(&mut self, now: Timestamp) -> bool {
        self.update_prices();
        if let Some(ledger) = self.ledger().updated(&self.cluster, self.shape(), now) {
            (self.spend.ledger, self.spend.is_unwritten) = (ledger, true);
        }
        self.spend.is_unwritten
    }

    /// Takes the ledger, if it must be written together with the commit at `now`.
    pub fn take_ledger_write(&mut self, now: Timestamp) -> Option<ResourceWrite> {
        self.update_ledger(now);
        let is_unwritten = std::mem::take(&mut self.spend.is_unwritten);
        is_unwritten.then(|| ResourceWrite::Ledger(Arc::new(self.ledger().clone())))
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

    /// The next time at which [`Self::enforce_budget`] has work.
    pub fn budget_due(&self) -> Option<Timestamp> {
        let cleanups = refused_cleanups(&self.cluster, self.shape()).into_iter().map(|(_, at)| at);
        cleanups.chain(self.ledger().next_expiry(self.shape())).min()
    }

    /// Empties the groups that have reached a limit, and returns the commit that journals that.
    ///
    /// This takes no edit's path, so nothing can refuse it, and it plans nothing for volumes.
    pub fn enforce_budget(&mut self, now: Timestamp) -> Option<Commit> {
        if !self.is_driving() {
            return None;
        }
        for (slot, _) in
            refused_cleanups(&self.cluster, self.shape()).into_iter().filter(|(_, at)| *at <= now)
        {
            self.fold(Fact::ReleasedSlot(slot), now);
        }
        let target = self.ledger().expire(&self.cluster, self.shape(), now)?;
        let target = remember_data(target, self.shape(), &self.cluster);
        let mut commit = Commit { at: now, ..Commit::default() };
        let emptied = self.record_expiry(&target, &mut commit);
        let records = emptied.iter().filter_map(|name| self.cluster.group(name));
        let slots: BTreeSet<_> =
            records.flat_map(|it| it.records()).map(|it| it.slot.clone()).collect();
        let plan = self.planner.plan_slots(self.state(), (&slots, &target), now);
        let hash = plan.as_ref().map_or_else(|_| PlanHash::of(b"expiry"), |plan| plan.hash);
        let who = "the driver (a ttl or max_total was reached)".to_owned();
        let text =
            format!("generation {} -> {} by {who}", self.shape().generation, target.generation);
        self.recorder.record(Subject::Run, "shape", &text, now, &mut commit);
        let source = Requester { face: Frontend::Driver, who, typed: None };
        let old = self.desired.replace(&Edit::None, &target, hash, &source, &mut commit);
        // Without a plan, the next pass opens a repair for the same steps.
        if let Ok(plan) = plan {
            commit.used_plan = Some(self.planner.consume(hash));
            let (operations, mut cx) = self.operations_mut();
            operations.open_for(&mut cx, &Edit::None, &plan, &old, &mut commit);
        }
        self.schedule_resources(false, now);
        self.mark_all();
        Some(commit)
    }

    /// Adds an event for each limit that `target` newly marks as reached. Returns the groups that expire.
    fn record_expiry(&mut self, target: &ClusterShape, commit: &mut Commit) -> Vec<GroupId> {
        let (now, budget, before) =
            (commit.at, target.budget(), &self.desired.shape().budget().expiry);
        if let Some(limit) =
            budget.max_total.filter(|_| budget.expiry.exhausted_at != before.exhausted_at)
        {
            let spent = self.spend.ledger.total(now).spent;
            let text = format!("spent {spent}, and max_total is {limit}; nothing more is rented");
            self.recorder.record(Subject::Run, "budget", &text, now, commit);
        }
        let new =
            budget.expiry.groups.iter().filter(|(name, _)| !before.groups.contains_key(*name));
        for (name, expired) in new.clone().filter(|(_, expired)| expired.count > 0) {
            let ttl = budget.ttl.get(name).filter(|_| expired.cause == ExpiryCause::Ttl);
            let limit =
                ttl.map_or_else(|| "max_total".to_owned(), |ttl| format!("its ttl of {ttl}"));
            let text = format!("expired: reached {limit}; destroying its nodes");
            self.recorder.record(Subject::Group(name.clone()), "budget", &text, now, commit);
        }
        new.map(|(name, _)| name.clone()).collect()
    }
}
