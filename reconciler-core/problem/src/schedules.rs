//! The problems of scheduled jobs and backups.

use alloc::{
    format,
    string::{String, ToString},
    vec::Vec,
};

use super::{ProblemKind, survey::Survey};
use crate::{
    desired::{Firings, GroupKind, RunOutcome, Scheduled},
    id::GroupId,
    reconcile::held_back,
    redact::Redacted,
    time::Millis,
};

/// A driver fires a schedule well within this time.
const OVERDUE: Millis = Millis::from_secs(60);
/// `overlap = "skip"` is meant for runs that are a little long. One that takes this long may hang.
const RUN_MAX: Millis = Millis::from_secs(60 * 60);

impl Survey<'_> {
    pub(super) fn add_schedules(&mut self) {
        for of in self.desired.scheduled() {
            let Some(firings) =
                self.observed.firings(self.desired, &of).filter(|firings| firings.cron.is_some())
            else {
                continue;
            };
            let job = if let Scheduled::Job(group) = &of { Some(group) } else { None };
            if let Some(why) = self.delay(job, firings) {
                self.add(ProblemKind::ScheduleStuck, &of.to_string(), job, &why);
            }
            let last = firings.runs.iter().rev().find_map(|run| run.end.as_ref());
            if job.is_none()
                && let Some(end) = last.filter(|end| end.outcome == RunOutcome::Failed)
            {
                let why = end.detail.as_ref().map_or("", Redacted::as_str);
                self.add(ProblemKind::BackupFailed, &of.to_string(), None, why);
            }
        }
    }

    fn delay(&self, job: Option<&GroupId>, firings: &Firings) -> Option<String> {
        if firings.next.is_some_and(|at| self.now.since(at) > OVERDUE) {
            return Some("no driver has started it".into());
        }
        let run = firings.open()?;
        if let Some(awaited) = job.and_then(|job| self.awaited_by(job)) {
            return Some(format!("run {} waits for {awaited}", run.number));
        }
        let blocks_others = run.skipped > 0 && self.now.since(run.started?) > RUN_MAX;
        blocks_others.then(|| {
            format!("run {} has taken over an hour, and later ones are skipped", run.number)
        })
    }

    /// The thing that keeps the open run of `job` from starting, unless that is making progress.
    fn awaited_by(&self, job: &GroupId) -> Option<String> {
        let spec = self.desired.group(job)?;
        let unmet = held_back(self.observed, self.desired, spec);
        if !unmet.is_empty() {
            if spec.policy.after.keys().any(|group| self.is_progressing(group)) {
                return None;
            }
            return Some(unmet.iter().map(ToString::to_string).collect::<Vec<_>>().join(", "));
        }
        let seen = self.observed.group(job)?;
        if seen.held() > 0 || seen.hold().is_some() {
            return Some("the release of a hold".into());
        }
        let lacks_machine =
            seen.records().any(|node| node.outage().is_some() || node.spec.awaits_place());
        lacks_machine.then(|| "a machine to run on".into())
    }

    /// True for a job that is running, and for a service that is starting or is stopped for a backup.
    fn is_progressing(&self, group: &GroupId) -> bool {
        if self.observed.run_record().stopped().any(|(_, slot)| slot.group == *group) {
            return true;
        }
        let mut records = self.observed.group(group).into_iter().flat_map(|seen| seen.records());
        records.any(|node| {
            let is_working = match node.policy.kind {
                GroupKind::Job => !node.is_completed(),
                GroupKind::Service => self.is_starting(node),
            };
            is_working && (node.may_run() || node.is_open()) && !node.is_cut_off()
        })
    }
}
