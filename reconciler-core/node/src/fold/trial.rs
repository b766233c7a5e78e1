//! Folds what happens around the workload of a job: its crashes, its earlier result, and people's commands.

use crate::{
    desired::GroupKind,
    effect::ExitStatus,
    exit_text,
    fold::{failure::classify, node_update::NodeUpdate},
    hold::HoldCode,
    id::{Fence, PlanHash},
    record::{
        Endpoint, EventKind, Finished, LeaseFacts, LeaseId, MemberFacts, NodeStage,
        ProviderMetadata,
        job::{Commands, Crash, JobFacts, Release, Resumed},
    },
    redact::Redacted,
    time::{Millis, Timestamp},
};
use alloc::{format, string::String, sync::Arc};

/// A job that fails within this time may have been unable to load its checkpoint.
const EARLY: Millis = Millis::from_secs(600);

/// A machine that does not answer for this long has no open command.
const SILENCE_MAX: Millis = Millis::from_secs(300);

/// How long an open command keeps the machine of a failed attempt, from each sight of it.
const KEPT_FOR_COMMAND: Millis = Millis::from_secs(30);

/// Call it before the exit is applied. An unknown status is that of a preemption.
pub(super) fn note_exit(f: &mut NodeUpdate<'_>, status: &ExitStatus, tail: &Redacted) {
    if f.record.job.is_none() || matches!(status, ExitStatus::Code(0) | ExitStatus::Unknown) {
        return;
    }
    let last_line = tail.as_str().rsplit(" | ").next().unwrap_or_default().trim();
    let message =
        exit_text::with_output(&exit_text::describe_exit(status), &Redacted::new(last_line));
    let early_before = match f.record.running_since() {
        Some(since) => (f.now.since(since) < EARLY).then_some(f.record.next_session),
        // Its start is not recorded yet.
        None => Some(f.record.next_session.next()),
    };
    note_crash(f, status, message);
    if let Some(crash) = &mut f.record.job_mut().crash {
        crash.early_before = early_before;
    }
}

/// Two failures are alike if they have one status, and their output differs only in numbers.
pub(super) fn note_crash(f: &mut NodeUpdate<'_>, status: &ExitStatus, message: Redacted) {
    let has_failed = f.record.own_failures() > 0;
    if f.record.policy.kind == GroupKind::Job
        && let Some(job) = &mut f.record.job
    {
        let words: String = message.as_str().chars().filter(|c| c.is_alphabetic()).collect();
        let signature = PlanHash::of(format!("{status:?} {words}").as_bytes());
        let is_repeated =
            has_failed && job.crash.as_ref().is_some_and(|last| last.signature == signature);
        job.crash = Some(Crash { at: f.now, signature, is_repeated, message, early_before: None });
    }
}

pub(super) fn hold_with_sweep(f: &mut NodeUpdate<'_>, why: Option<&Redacted>) {
    if let Some(why) = why {
        f.record.job_mut().held_with_sweep = Some(f.now);
        classify::hold(f, HoldCode::Refused, why);
    } else {
        f.record.hold = None;
        f.emit(EventKind::Released(HoldCode::Refused));
    }
}

pub(super) fn drop_failures(f: &mut NodeUpdate<'_>) {
    if let Some(hold) = f.record.hold.take() {
        f.emit(EventKind::Released(hold.code));
    }
    f.record.forget_failures();
}

/// Leaves the record as that of a completed job whose machine was released.
pub(super) fn recall(f: &mut NodeUpdate<'_>, finished: &Finished) {
    let session = f.record.next_session;
    let facts = finished.gpu.iter().map(|gpu| (ProviderMetadata::GPU.into(), gpu.clone()));
    let id = LeaseId::new(&format!("finished-{}", f.record.slot));
    let lease =
        LeaseFacts { id, fence: Fence::new(0), handle: ProviderMetadata::new(facts.collect()) };
    let endpoint = Endpoint { host: "".into(), ports: Arc::default() };
    let member = MemberFacts {
        session,
        joined_at: finished.at,
        ready_at: finished.at,
        workload: ProviderMetadata::default(),
    };
    f.record.next_session = session.next();
    let job = f.record.job_mut();
    job.release = Release::Done;
    job.launch = Some(session);
    job.fetched = finished.fetched;
    f.enter(NodeStage::Dormant { lease, endpoint, member, completed: Some(finished.at) });
}

pub(super) fn prepared(f: &mut NodeUpdate<'_>, resumed: &Resumed) {
    let session = f.record.next_session;
    let job = f.record.job_mut();
    job.prepared_at = Some(f.now);
    job.prepared_for = Some(session);
    job.fallback = resumed.fallback;
    job.resumed_from.clone_from(&resumed.save);
    if resumed.fallback.is_some() {
        job.newest_save.clone_from(&resumed.save);
    }
    job.interruptions.alternatives = resumed.alternatives;
    job.interruptions.has_new_save = false;
    job.setback = None;
    job.upload = None;
}

pub(super) fn opened(job: &mut JobFacts, now: Timestamp) {
    job.commands = Some(Commands { seen_at: now, checked_at: None });
    job.kept_until = job.kept_until.map(|until| until.max(now.after(KEPT_FOR_COMMAND)));
}

pub(super) fn checked(job: &mut JobFacts, found: Option<bool>, now: Timestamp) {
    if found == Some(true) {
        opened(job, now);
    }
    let Some(commands) = &mut job.commands else { return };
    commands.checked_at = Some(now);
    // A command that was opened during the check may not have begun yet.
    let is_new = now.since(commands.seen_at) < Commands::START_TIME;
    if (found == Some(false) && !is_new) || now.since(commands.seen_at) > SILENCE_MAX {
        job.commands = None;
        job.used_at = Some(now);
        // It may have written to the outputs.
        job.is_final_before = None;
    }
}
