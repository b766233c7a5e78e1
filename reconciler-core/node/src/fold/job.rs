//! Folds a decision about the job of one node.

use crate::{
    desired::{
        LogicalNodeSpec,
        settings::job::{JobRun, JobTerms},
    },
    effect::FailureClass,
    fold::{
        failure::{blame, classify},
        node_update::NodeUpdate,
        stages,
        transition::begin_delete,
        trial,
    },
    id::{LogicalNodeId, SessionId},
    money::Money,
    record::{
        DeleteReason, FailureFacts, Finished, NodeRecord, NodeStage, ProviderMetadata, Remains,
        job::{FetchWarning, Fetched, Release, Resumed, Roster, Saved, Setback, Stop, Upload},
    },
    redact::Redacted,
    time::{Millis, Timestamp},
};
use alloc::{boxed::Box, format};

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
    /// It gives up its lease, because another node is held or its values have left the `matrix`.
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
    /// Its values have left the `matrix`, so its failures need nobody's attention.
    Drop,
    /// Whether other trials have all the turns.
    LackTurn(bool),
    /// A person opens a command on its machine.
    Opened,
    /// Whether its machine has such a command. `None` if it did not answer.
    Checked(Option<bool>),
    Uploading(Upload),
    Prepared(Resumed),
    /// Its outputs were fetched. `before` is its next session, if no workload ran meanwhile.
    Fetched {
        files: u64,
        bytes: u64,
        before: Option<SessionId>,
        warning: Option<FetchWarning>,
        saved: Saved,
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

pub fn apply(f: &mut NodeUpdate<'_>, change: &JobChange) {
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

            // A trial keeps its failures, because it resumes the same run if its values return.
            if f.record.spec.is_together() {
                f.record.forget_failures();
            }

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
        JobChange::Drop => trial::drop_failures(f),
        JobChange::LackTurn(lacks) => job.lacks_turn = *lacks,
        JobChange::Opened => trial::opened(job, now),
        JobChange::Checked(found) => trial::checked(job, *found, now),
        JobChange::Uploading(upload) => job.upload = Some(*upload),
        JobChange::Prepared(resumed) => trial::prepared(f, resumed),
        &JobChange::Fetched { files, bytes, before, ref warning, ref saved } => {
            job.warning.clone_from(warning);
            job.fetched = Some(Fetched { at: now, files, bytes });
            (job.is_final_before, job.setback) = (before, None);
            blame::note_save(f, saved, before.is_none());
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

pub fn price(record: &NodeRecord) -> Option<Money> {
    record.stage.lease()?.price()
}

pub fn stopped(f: &mut NodeUpdate<'_>, of_disk: Option<Money>) {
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

pub fn started(f: &mut NodeUpdate<'_>) {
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
        classify::fail_own(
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
