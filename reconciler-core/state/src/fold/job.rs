//! Folds the decisions about jobs, the results of their chores, and stopped machines.
#![allow(missing_docs, reason = "internal")]

use crate::{
    desired::{GroupKind, LogicalNodeSpec},
    effect::{FailureClass, OwnedLease},
    fold::{Verdict, observation::listing::ListingContext},
    id::{AttemptId, LogicalNodeId},
    money::Money,
    observed::{
        AttemptSide, ClusterState, FailureFacts, LeaseFacts, LeaseId, ProviderMetadata, Remains,
    },
    redact::Redacted,
    time::{Millis, Timestamp},
};
use alloc::{collections::BTreeMap, vec::Vec};
use reconciler_node::{
    fold::{
        failure::classify,
        job::{JobChange, apply, started, stopped},
    },
    record::job::{Release, Stop},
};

/// The longest that a machine runs past its deadline. It is billed for that time too.
const WATCHDOG_DELAY: Millis = Millis::from_secs(5);

impl ClusterState {
    #[doc(hidden)]
    pub fn fold_job(
        &mut self,
        slot: &LogicalNodeId,
        attempt: AttemptId,
        change: &JobChange,
        now: Timestamp,
    ) -> Verdict {
        if let JobChange::PassOn(heir) = change {
            return self.pass_on(slot, attempt, heir, now);
        }
        if let JobChange::Succeed(next) = change {
            return self.succeed(slot, attempt, LogicalNodeSpec::clone(next), now);
        }
        let stop = self.record(slot).and_then(|it| it.of_attempt(attempt)?.job()?.stop);
        if let (JobChange::Started(Some(ago)), Some(Stop { noticed_at, prices, .. })) =
            (change, stop)
        {
            let [running, stopped] = [prices.0, prices.1].map(|it| it.map_or(0, Money::micros));
            let stopped_at = Timestamp::from_millis(now.as_millis().saturating_sub(ago.get()));
            let saved = Money::from_micros(running.saturating_sub(stopped));
            self.refunds.push((slot.group.clone(), saved, stopped_at..noticed_at));
        }
        self.with(slot, attempt, now, |f| {
            let needs_lease = !matches!(
                change,
                JobChange::Terms(_)
                    | JobChange::Join(_)
                    | JobChange::Admit(_)
                    | JobChange::Inherit(_)
                    | JobChange::Halt
                    | JobChange::Abandon
                    | JobChange::Recall(_)
                    | JobChange::HoldWithSweep(_)
                    | JobChange::Drop
            );
            if needs_lease && f.record.stage.lease().is_none() {
                return Verdict::Stale;
            }
            apply(f, change);
            Verdict::Applied
        })
    }

    /// For a dry run, which takes no step for it: the machine of a completed job is returned.
    #[doc(hidden)]
    pub fn predict_release(&mut self, slot: &LogicalNodeId, attempt: AttemptId, now: Timestamp) {
        let _applied = self.with(slot, attempt, now, |f| {
            f.record.job_mut().release = Release::Done;
            Verdict::Applied
        });
    }

    /// Notes the rented machines that are stopped, run again, or have destroyed themselves.
    pub(super) fn fold_machines(
        &mut self,
        round: &ListingContext,
        owned: &[OwnedLease],
        is_complete: bool,
        now: Timestamp,
    ) {
        if !self.prices().providers.contains_key(&round.provider) {
            return;
        }
        let listed: BTreeMap<_, _> = owned.iter().map(|it| (&it.lease.id, &it.lease)).collect();
        self.fail_stopped_candidates(round, &listed, now);
        let records = self.groups().flat_map(|(_, group)| group.records());
        let rented = records.filter(|it| it.spec.provider == round.provider && it.has_machine());
        for record in rented.cloned().collect::<Vec<_>>() {
            let Some(lease) = record.stage.lease() else { continue };
            let (slot, job) = (&record.slot, record.job());
            let Some(seen) = listed.get(&lease.id) else {
                let ended = job.and_then(|job| job.destroys_at).filter(|at| *at < round.asked_at);
                if let Some((at, price)) = ended.filter(|_| is_complete).zip(lease.price()) {
                    self.refunds.push((
                        slot.group.clone(),
                        price,
                        at.after(WATCHDOG_DELAY).min(now)..now,
                    ));
                    let _applied =
                        self.fold_job(slot, record.attempt, &JobChange::Armed(None), now);
                }
                continue;
            };
            let is_stopped = seen.handle.get(ProviderMetadata::STOPPED).is_some();
            let is_fresh = job.is_none_or(|job| job.switched_at < round.asked_at);
            let is_repriced = is_stopped && seen.price() != lease.price();
            if is_fresh && (is_stopped != record.is_machine_stopped() || is_repriced) {
                let _applied = self.with(slot, record.attempt, now, |f| {
                    if is_stopped {
                        stopped(f, seen.price());
                    } else {
                        started(f);
                    }
                    Verdict::Applied
                });
            }
        }
    }

    /// Only the machine of a slot's current attempt is started again. The candidate of a service has
    /// nothing to keep, so it fails at once instead of stalling its update.
    fn fail_stopped_candidates(
        &mut self,
        round: &ListingContext,
        listed: &BTreeMap<&LeaseId, &LeaseFacts>,
        now: Timestamp,
    ) {
        let records = self.groups().flat_map(|(_, group)| group.records());
        let mut stopped = Vec::new();
        for candidate in records.filter_map(|record| record.side(AttemptSide::Second)) {
            let Some(lease) = candidate.stage.lease() else { continue };
            let is_stopped = candidate.spec.provider == round.provider
                && listed
                    .get(&lease.id)
                    .is_some_and(|seen| seen.handle.get(ProviderMetadata::STOPPED).is_some());
            if is_stopped
                && candidate.is_live()
                && !candidate.is_open()
                && candidate.policy.kind == GroupKind::Service
            {
                stopped.push((candidate.slot.clone(), lease.clone()));
            }
        }
        for (slot, lease) in stopped {
            let _applied = self.with_side(&slot, AttemptSide::Second, now, |f| {
                let message = Redacted::new("its machine has stopped");
                let failure = FailureFacts { at: now, class: FailureClass::Unavailable, message };
                classify::fail(f, failure, Remains::Lease { lease });
                Verdict::Applied
            });
        }
    }
}
