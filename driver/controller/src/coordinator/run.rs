//! Carries out the core's decisions about the whole run. Nothing is decided here.

use std::collections::BTreeSet;

use checkpoint::{model::event::Subject, store::Commit};
use driver_planner::moves::orphans::full_name;
use driver_protocol::{
    Edit,
    requester::{Frontend, Requester},
};
use executor_dispatch::supply::Subject as Image;
use reconciler_core::{
    desired::{ExpiryCause, NotifyEvent},
    id::PlanHash,
    orphan::OrphanAction,
    run::{Expiration, ImageCheck, RunDecision, RunReconciler, RunRule},
    time::Timestamp,
    tree::CollectTree as _,
};

use super::state::Controller;

impl Controller {
    /// The next time at which a rule for the whole run has work.
    pub fn run_due(&self) -> Option<Timestamp> {
        let of_jobs = reconciler_core::job::next_due(&self.cluster, self.shape());
        self.run_reconciler().next_due().into_iter().chain(of_jobs).min()
    }

    /// Empties the groups that have reached a limit, and returns the commit that journals that.
    pub fn expire_groups(&mut self, now: Timestamp) -> Option<Commit> {
        self.follow(RunRule::Expiry, now).into_iter().find_map(|decision| {
            if let RunDecision::RetryCleanup(slot) = &decision {
                // The record has changed outside a pass.
                self.mark_unwritten(slot.clone());
            }
            let RunDecision::Expire(expiration) = decision else { return None };
            Some(self.expire(&expiration, now))
        })
    }

    /// Returns the supply checks to start, each with its images. A group without images passes at once.
    pub(super) fn begin_image_checks(&mut self, now: Timestamp) -> Vec<(ImageCheck, Vec<Image>)> {
        let mut checks = Vec::new();
        for decision in self.follow(RunRule::SupplyCheck, now) {
            let RunDecision::CheckImages(check) = decision else { continue };
            let shape = self.desired.shape();
            let group = shape.group(check.group());
            let images = group.map(|group| Image::of_group(shape, group)).unwrap_or_default();
            if images.is_empty() {
                self.cluster.fold_verdicts(&check, &[], now);
            } else {
                checks.push((check, images));
            }
        }
        checks
    }

    /// Adds the migrations that have finished to `commit`, which has the records that finished them.
    pub(super) fn commit_migrations(&mut self, commit: &mut Commit) {
        for decision in self.follow(RunRule::Migration, commit.at) {
            let RunDecision::CommitMigration { group, provider, generation } = decision else {
                continue;
            };
            self.desired.commit_migration(&group, generation, commit);
            let text =
                format!("the migration to provider {provider} is committed (version {generation})");
            self.recorder.record(Subject::Group(group), "migration", &text, commit.at, commit);
        }
    }

    /// Begins to destroy the orphans that are overdue, as `orphans destroy` would.
    pub fn clean_up_orphans(&mut self, now: Timestamp) -> Option<Commit> {
        let orphans =
            self.follow(RunRule::OrphanCleanup, now).into_iter().find_map(|decision| {
                let RunDecision::DestroyOrphans(orphans) = decision else { return None };
                Some(orphans.iter().map(|(at, orphan)| full_name(at, &orphan.lease.id)).collect())
            })?;
        let change = Edit::Orphans { action: OrphanAction::Destroy, orphans }.into();
        let who = "the driver (orphans.destroy_after)".to_owned();
        Some(self.confirm_own(&change, who, now).unwrap_or_else(|refusal| {
            let text = format!("cannot clean up orphans: {}", refusal.message);
            self.record_event("claim", &text, now)
        }))
    }

    fn run_reconciler(&self) -> RunReconciler<'_> {
        RunReconciler::new(&self.cluster, self.shape(), self.ledger(), self.fence())
            .with_calendar(driver_calendar::cron::next)
    }

    /// Folds the decisions of `rule` into the observed state, and returns them. There are none while
    /// the driver only observes, or the machine shuts down.
    pub(super) fn follow(&mut self, rule: RunRule, now: Timestamp) -> Vec<RunDecision> {
        if !self.is_driving() || self.shutdown().is_some() {
            return Vec::new();
        }
        let mut decisions = self.run_reconciler().decide_by(rule, now);
        for decision in &mut decisions {
            if let RunDecision::HoldUpdate { group, begin, .. } = decision {
                let goes_back = self.operations.is_rolling_back(group);
                *begin = begin.take().map(|begin| begin.under(goes_back));
            }
            self.cluster.fold_run(decision, now);
        }
        decisions
    }

    /// Makes the target of `expiration` live. It is not planned as an edit, so nothing can refuse
    /// it, and no volume is deleted.
    fn expire(&mut self, expiration: &Expiration, now: Timestamp) -> Commit {
        let (target, mut commit) = (&expiration.target, Commit { at: now, ..Commit::default() });
        self.record_expiry(expiration, &mut commit);
        let emptied = expiration.groups.iter().filter_map(|(name, _)| self.cluster.group(name));
        let records = emptied.flat_map(|group| group.records());
        let slots: BTreeSet<_> = records.map(|record| record.slot.clone()).collect_tree();
        let plan = self.planner.plan_slots(self.state(), &slots, target, now);
        let hash = plan.as_ref().map_or_else(|_| PlanHash::of(b"expiry"), |plan| plan.hash);
        let who = "the driver (a ttl or max_total was reached)".to_owned();
        let text = format!("change {} by {who}", target.generation);
        self.recorder.record(Subject::Run, "shape", &text, now, &mut commit);
        let source = Requester { face: Frontend::Driver, who, typed: None };
        let old = self.desired.replace(&Edit::None, target, hash, &source, &mut commit);
        self.record_release((&Edit::None, &source), &old, (false, None), &mut commit);
        // Without a plan, the next pass opens a repair for the same steps.
        if let Ok(plan) = plan {
            commit.used_plan = Some(self.planner.consume(hash));
            let (operations, mut cx) = self.operations_mut();
            operations.open_for(&mut cx, &Edit::None, &plan, &old, &mut commit);
        }
        self.schedule_resources(false, now);
        self.mark_all();
        commit
    }

    /// Adds an event for each limit of `expiration`.
    fn record_expiry(&mut self, expiration: &Expiration, commit: &mut Commit) {
        let (now, budget) = (commit.at, expiration.target.budget());
        if let Some((spent, limit)) = expiration.spent.zip(budget.max_total) {
            let text = format!("spent {spent}, and max_total is {limit}; nothing more is rented");
            self.recorder.record(Subject::Run, "budget", &text, now, commit);
            self.recorder.notifications.add(NotifyEvent::Expired, None, &text, now);
        }
        for (name, expired) in expiration.groups.iter().filter(|(_, expired)| expired.count > 0) {
            let ttl = budget.ttl.get(name).filter(|_| expired.cause == ExpiryCause::Ttl);
            let limit =
                ttl.map_or_else(|| "max_total".to_owned(), |ttl| format!("its ttl of {ttl}"));
            let text = format!("expired: reached {limit}; destroying its nodes");
            self.recorder.record(Subject::Group(name.clone()), "budget", &text, now, commit);
            self.recorder.notifications.add(NotifyEvent::Expired, Some(name), &text, now);
        }
    }
}
