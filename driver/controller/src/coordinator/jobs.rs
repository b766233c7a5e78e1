//! Carries out the core's decisions about jobs, and records the results of their chores.

use checkpoint::{model::event::Subject, store::Commit};
use reconciler_core::{
    desired::NotifyEvent,
    fold::Verdict,
    job::{self, JobChange, JobDecision},
    observed::NodeRecord,
    time::Timestamp,
};

use super::state::Controller;

impl Controller {
    pub(super) fn follow_jobs(&mut self, commit: &mut Commit) {
        if self.is_driving() && self.shutdown().is_none() {
            for change in job::history_changes(&self.cluster, self.desired.shape()) {
                self.cluster.fold_run_record(change);
            }
            for decision in job::decide(&self.cluster, self.desired.shape(), commit.at) {
                self.fold_job(decision, commit);
            }
        }
    }

    /// Records the results of chores. The commit has the events, and the next pass journals the records.
    pub fn end_chores(&mut self, results: Vec<JobDecision>, now: Timestamp) -> Commit {
        let mut commit = Commit { at: now, ..Commit::default() };
        for result in results {
            self.fold_job(result, &mut commit);
        }
        // Otherwise the run would look converged between a fetch and the release that follows.
        self.follow_jobs(&mut commit);
        commit
    }

    /// Answers a person's change: the chores that keep failing are tried again, or with `discards`
    /// the nodes go on without their last outputs.
    pub fn retry_chores(&mut self, discards: bool, now: Timestamp) -> Commit {
        let change = if discards { JobChange::Discard } else { JobChange::Retry };
        let stuck =
            job::concerned(&self.cluster).filter(|record| record.lasting_setback().is_some());
        let decisions = stuck.map(|record| JobDecision::new(record, change.clone())).collect();
        self.end_chores(decisions, now)
    }

    fn fold_job(&mut self, decision: JobDecision, commit: &mut Commit) {
        let (slot, now) = (&decision.slot, commit.at);
        let before = self.cluster.record(slot).map(AsRef::as_ref);
        let text = before.and_then(|record| describe(record, &decision));
        let was_stuck = before.is_some_and(|record| record.lasting_setback().is_some());
        if self.cluster.fold_job(slot, decision.attempt, &decision.change, now) != Verdict::Applied
        {
            return;
        }
        if let Some(text) = text {
            self.recorder.record(Subject::Slot(slot.clone()), "job", &text, now, commit);
        }
        if let Some(why) =
            self.cluster.record(slot).and_then(|it| it.lasting_setback()).filter(|_| !was_stuck)
        {
            self.recorder.notifications.add(
                NotifyEvent::Hold,
                Some(&slot.group),
                &format!("{slot}: {why}"),
                now,
            );
        }
        if let JobChange::PassOn(heir) = &decision.change {
            let text = format!("has the machine of {slot}");
            self.recorder.record(Subject::Slot(heir.clone()), "job", &text, now, commit);
            self.recorder.mark_unwritten(vec![heir.clone()]);
        }
        self.recorder.mark_unwritten(vec![decision.slot]);
    }
}

fn describe(record: &NodeRecord, decision: &JobDecision) -> Option<String> {
    let cause = decision.cause.as_ref();
    Some(match &decision.change {
        JobChange::Launch(_) => "starting with the rest of its group".to_owned(),
        JobChange::Halt => format!(
            "stopping, to start again together with {}",
            cause.filter(|it| **it != record.slot)?
        ),
        JobChange::Abandon => {
            format!(
                "giving up its lease, because {} cannot start",
                cause.filter(|_| record.may_own())?
            )
        }
        JobChange::Release => "the job is done; releasing its machine".to_owned(),
        JobChange::PassOn(heir) => format!("the job is done; its machine goes to {heir}"),
        JobChange::Succeed(_) => "keeping its machine for the next run".to_owned(),
        JobChange::Recall(_) => "has completed before, so it does not run again".to_owned(),
        JobChange::Prepared(resumed) => match resumed.fallback {
            Some(fallback) => fallback.to_string(),
            None => format!("resumes from {}", resumed.save.as_ref()?),
        },
        JobChange::Uploading(upload) => upload.to_string(),
        JobChange::Fetched { warning: Some(job::FetchWarning::HeldBack(file)), .. } => {
            format!(
                "its last save looks unfinished, so the results keep the one before; the newer files are in {file}"
            )
        }
        JobChange::Fetched { files, bytes, before: Some(_), .. } => {
            format!("fetched and verified its outputs: {files} file(s), {bytes} bytes")
        }
        JobChange::Started(_) => "started its stopped machine".to_owned(),
        JobChange::Stopped => "stopped its machine, which keeps its disk".to_owned(),
        JobChange::StopFailed(why) => format!("cannot stop its machine: {why}"),
        JobChange::Failed(why) => {
            let last = record.job().and_then(|job| job.setback.as_ref());
            last.is_none_or(|last| last.why != *why).then(|| why.to_string())?
        }
        JobChange::Gone | JobChange::Discard | JobChange::GiveUp => {
            "the outputs since its last fetch are lost".to_owned()
        }
        JobChange::Terms(_)
        | JobChange::Join(_)
        | JobChange::Admit(_)
        | JobChange::Inherit(_)
        | JobChange::Claimed
        | JobChange::HoldWithSweep(_)
        | JobChange::Drop
        | JobChange::LackTurn(_)
        | JobChange::Opened
        | JobChange::Checked(_)
        | JobChange::Fetched { before: None, .. }
        | JobChange::Armed(_)
        | JobChange::Idle(_)
        | JobChange::Retry => return None,
    })
}
