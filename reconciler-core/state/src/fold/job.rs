//! Folds the decisions about jobs, the results of their chores, and stopped machines.
#![allow(missing_docs, reason = "internal")]

use alloc::{boxed::Box, collections::BTreeMap, format, vec::Vec};

use super::{
    Verdict, failure::classify, node_update::NodeUpdate, observation::listing::ListingContext,
    stages, transition::begin_delete, trial,
};
use crate::{
    desired::{
        GroupKind, LogicalNodeSpec,
        settings::job::{JobRun, JobTerms},
    },
    effect::{FailureClass, OwnedLease},
    id::{AttemptId, LogicalNodeId, SessionId},
    money::Money,
    observed::{
        AttemptSide, ClusterState, DeleteReason, FailureFacts, LeaseFacts, LeaseId, NodeRecord,
        NodeStage, ProviderMetadata, Remains,
        node::job::{Fallback, FetchWarning, Fetched, Release, Roster, Setback, Stop, Upload},
    },
    redact::Redacted,
    run_record::Finished,
    time::{Millis, Timestamp},
};

/// The longest that a machine runs past its deadline. It is billed for that time too.
const WATCHDOG_DELAY: Millis = Millis::from_secs(5);

/// A change of one attempt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum JobChange {
    /// It takes its group's terms.
    Terms(JobTerms),
    /// It belongs to this run.
    Join(JobRun),
    /// It may get a lease.
    Admit(Roster),
    /// It may start, and shares this number of failures with its group.
    Launch(u32),
    /// It keeps this number of failures for its group, whose other nodes give up their leases.
    Inherit(u32),
    /// It stops because of another node, and starts again with the whole group.
    Halt,
    /// It gives up its lease, because another node is held.
    Abandon,
    /// Its job is done, and its machine is destroyed.
    Release,
    /// Its job is done, and this trial gets its machine.
    PassOn(LogicalNodeId),
    /// It ends, and this attempt of its slot gets its machine.
    Succeed(Box<LogicalNodeSpec>),
    /// Its provider knows that it has the machine of an earlier attempt.
    Claimed,
    /// It completes at once, because an earlier attempt has done its work.
    Recall(Box<Finished>),
    /// It is held for this failure of two trials. With `None`, a trial has succeeded since.
    HoldWithSweep(Option<Redacted>),
    /// Whether other trials have all the turns.
    LackTurn(bool),
    /// A person opens a command on its machine.
    Opened,
    /// Whether its machine has such a command. `None` if it did not answer.
    Checked(Option<bool>),
    Uploading(Upload),
    Prepared(Option<Fallback>),
    /// Its outputs were fetched. `before` is its next session, if no workload ran meanwhile.
    Fetched {
        files: u64,
        bytes: u64,
        before: Option<SessionId>,
        warning: Option<FetchWarning>,
    },
    /// Its machine runs again. It had stopped itself this long ago, if it did so.
    Started(Option<Millis>),
    /// The driver has stopped its machine.
    Stopped,
    StopFailed(Redacted),
    /// Its machine knows that it is to destroy itself at this time, or never.
    Armed(Option<Timestamp>),
    Failed(Redacted),
    /// Its GPUs have been idle for this limit.
    Idle(Millis),
    /// Its machine does not exist any more.
    Gone,
    /// A person asks for another try.
    Retry,
    /// It goes on without its last outputs.
    Discard,
    /// A person gives up its stopped machine, with the disk.
    GiveUp,
}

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

fn apply(f: &mut NodeUpdate<'_>, change: &JobChange) {
    let now = f.now;
    let session = f.record.next_session;
    let shares_outputs = f.record.shares_outputs();
    let job = f.record.job_mut();
    match change {
        JobChange::Terms(terms) => {
            if job.terms.outputs != terms.outputs {
                (job.is_final_before, job.setback) = (None, None);
            }
            job.terms = terms.clone();
        }
        JobChange::Join(run) => job.run = Some(*run),
        JobChange::Admit(roster) => {
            job.admitted = Some(roster.clone());
            if shares_outputs {
                job.prepared_at = None;
            }
        }
        JobChange::Launch(failures) => {
            job.launch = Some(session);
            f.record.raise_failures(*failures);
        }
        JobChange::Inherit(failures) => f.record.raise_failures(*failures),
        JobChange::Halt => halt(f),
        JobChange::Abandon => {
            (job.launch, job.admitted) = (None, None);
            f.record.forget_failures();
            if f.record.may_own() {
                let _begun = begin_delete(f, DeleteReason::Rerun);
            }
        }
        JobChange::Release => job.release = Release::Due,
        // These change more than one attempt.
        JobChange::PassOn(_) | JobChange::Succeed(_) => {}
        JobChange::Claimed => {
            if let Some(lease) = f.record.stage.lease_mut() {
                lease.handle = lease.handle.with_mark(ProviderMetadata::UNCLAIMED, false);
            }
        }
        JobChange::Recall(finished) => trial::recall(f, finished),
        JobChange::HoldWithSweep(why) => trial::hold_with_sweep(f, why.as_ref()),
        JobChange::LackTurn(lacks) => job.lacks_turn = *lacks,
        JobChange::Opened => trial::opened(job, now),
        JobChange::Checked(found) => trial::checked(job, *found, now),
        JobChange::Uploading(upload) => job.upload = Some(*upload),
        JobChange::Prepared(fallback) => trial::prepared(f, *fallback),
        &JobChange::Fetched { files, bytes, before, ref warning } => {
            job.warning.clone_from(warning);
            job.fetched = Some(Fetched { at: now, files, bytes });
            (job.is_final_before, job.setback) = (before, None);
        }
        JobChange::Started(_) => {
            (job.switched_at, job.setback) = (now, None);
            started(f);
        }
        JobChange::Stopped => {
            job.switched_at = now;
            stopped(f, price(f.record));
        }
        JobChange::StopFailed(why) => {
            job.switched_at = now;
            job.stop_failure = Some(why.clone());
        }
        JobChange::Armed(at) => job.destroys_at = *at,
        JobChange::Failed(why) => {
            let tries = job.setback.as_ref().map_or(0, |it| it.tries).saturating_add(1);
            job.setback = Some(Setback { tries, at: now, why: why.clone() });
            if f.record.lease_has(ProviderMetadata::UNCLAIMED) {
                // A new machine is better than a bill for one that cannot be used.
                let _begun = begin_delete(f, DeleteReason::Rerun);
            }
        }
        JobChange::Idle(limit) => fail_idle(f, *limit),
        JobChange::Retry => job.setback = None,
        JobChange::GiveUp => give_up(f),
        JobChange::Gone | JobChange::Discard => {
            (job.is_final_before, job.setback) = (Some(session), None);
            if *change == JobChange::Gone && f.record.is_live() && !f.record.is_open() {
                let lost = classify::lost(now, "its machine is gone, with what was not fetched");
                classify::fail(f, lost, Remains::Nothing);
            }
        }
    }
}

/// A rented machine is kept. Any other lease is cheap, and a container has its addresses for good.
fn halt(f: &mut NodeUpdate<'_>) {
    let keeps_machine = f.record.has_machine() && !f.record.is_releasing();
    let job = f.record.job_mut();
    (job.launch, job.admitted) = (None, None);
    if keeps_machine && f.record.is_completed() {
        f.enter(stages::without_workload(f.record.stage.clone()));
    } else if !keeps_machine && (f.record.may_own() || f.record.is_released()) {
        let _begun = begin_delete(f, DeleteReason::Rerun);
    }
}

fn price(record: &NodeRecord) -> Option<Money> {
    record.stage.lease()?.price()
}

fn stopped(f: &mut NodeUpdate<'_>, of_disk: Option<Money>) {
    let new = Stop {
        noticed_at: f.now,
        before: f.record.next_session,
        prices: (price(f.record), None),
        is_over: false,
    };
    let job = f.record.job_mut();
    let stop = job.stop.filter(|stop| !stop.is_over).unwrap_or(new);
    job.stop = Some(Stop { prices: (stop.prices.0, of_disk), ..stop });
    // A stopped machine cannot act on its deadline.
    job.destroys_at = None;
    job.stop_failure = None;
    reprice(&mut f.record.stage, of_disk);
}

fn started(f: &mut NodeUpdate<'_>) {
    let job = f.record.job_mut();
    let Some(stop) = &mut job.stop else { return };
    (stop.is_over, job.setback) = (true, None);
    let running = stop.prices.0;
    reprice(&mut f.record.stage, running);
    if !f.record.stage.is_ready() {
        // The time for which it was stopped does not count against the timeout of its stage.
        f.record.since = f.now;
    }
}

fn reprice(stage: &mut NodeStage, price: Option<Money>) {
    if let Some(lease) = stage.lease_mut() {
        *lease = lease.with_price(price);
    }
}

fn fail_idle(f: &mut NodeUpdate<'_>, limit: Millis) {
    if let Some(remains) = super::probe::remains(&f.record.stage) {
        let message = Redacted::new(&format!("its GPUs were idle for its idle_limit of {limit}"));
        classify::fail(
            f,
            FailureFacts { at: f.now, class: FailureClass::Workload, message },
            remains,
        );
    }
}

fn give_up(f: &mut NodeUpdate<'_>) {
    let session = f.record.next_session;
    let job = f.record.job_mut();
    job.is_final_before = Some(session);
    job.setback = None;
    if let Some(lease) = f.record.stage.lease().cloned()
        && f.record.is_live()
    {
        let why = "its stopped machine was given up";
        f.preempt(why);
        classify::fail(f, classify::lost(f.now, why), Remains::Lease { lease });
    }
}
