//! Journals the firings of schedules, and the results of backups. The core decides when they fire.

use checkpoint::{model::event::Subject, store::Commit};
use driver_protocol::{status::ScheduledRunView, utc_second};
use reconciler_core::{
    backup::NewestBackup,
    desired::{BackupFile, RunEnd, RunOutcome, Scheduled, ScheduledRun},
    id::ResourceName,
    run::{RunDecision, RunRule, ScheduleChange},
    time::Millis,
};

use super::state::Controller;

/// A run that starts more than this after its firing is reported as made up.
const LATE: Millis = Millis::from_secs(60);

impl Controller {
    /// Applies time limits and schedules. `commit` gets their changes together with the records of
    /// its pass, so no node of a run exists unless its firing is durable.
    pub(super) fn follow_schedules(&mut self, commit: &mut Commit) {
        self.follow(RunRule::TimeLimit, commit.at);
        for decision in self.follow(RunRule::Schedule, commit.at) {
            let RunDecision::Schedule(change) = decision else { continue };
            self.record_firing(&change, commit);
            let ScheduleChange { of, firings, .. } = *change;
            if let Scheduled::Job(group) = &of {
                let count = self.shape().group(group).map_or(0, |group| group.count);
                self.cluster.mark_group(group, count);
            }
            self.desired.set_firings(&of, firings, commit);
        }
    }

    /// Ends backup `number` of `volume`, after which its schedule has `archives`. Returns `None` if
    /// that schedule has been removed in the meantime.
    pub fn end_backup(
        &mut self,
        (volume, number): (&ResourceName, u32),
        end: RunEnd,
        archives: Vec<BackupFile>,
        newest: Option<NewestBackup>,
    ) -> Option<Commit> {
        let of = Scheduled::Backup(volume.clone());
        let mut firings = self.shape().firings(&of)?.clone();
        firings.open().filter(|run| run.number == number)?;
        let mut commit = Commit { at: end.at, ..Commit::default() };
        let has_failed = end.outcome == RunOutcome::Failed;
        let run = firings.end(end)?;
        self.record_end(&of, run, &mut commit);
        if has_failed {
            let summary = ScheduledRunView::from(run).summary();
            self.recorder.notifications.add_failed_backup(volume, &summary, commit.at);
        }
        firings.archives = archives;
        firings.newest = newest.or(firings.newest);
        self.desired.set_firings(&of, Some(firings), &mut commit);
        Some(commit)
    }

    fn record_firing(&mut self, change: &ScheduleChange, commit: &mut Commit) {
        if let Some(run) = &change.ended {
            self.record_end(&change.of, run, commit);
        }
        if let Some(due) = change.skipped {
            let text = format!("skipped {}: the previous run is in progress", utc_second(due));
            self.record_of(&change.of, &text, commit);
        }
        if let Some(run) = &change.started {
            let why = match run.due {
                None => "on request".to_owned(),
                Some(due) if commit.at.since(due) > LATE => {
                    format!("to make up for {}", utc_second(due))
                }
                Some(due) => format!("for {}", utc_second(due)),
            };
            self.record_of(&change.of, &format!("run {} starts {why}", run.number), commit);
        }
    }

    fn record_end(&mut self, of: &Scheduled, run: &ScheduledRun, commit: &mut Commit) {
        self.record_of(of, &ScheduledRunView::from(run).summary(), commit);
    }

    fn record_of(&mut self, of: &Scheduled, text: &str, commit: &mut Commit) {
        let (subject, kind, text) = match of {
            Scheduled::Job(group) => (Subject::Group(group.clone()), "schedule", text.to_owned()),
            Scheduled::Backup(_) => (Subject::Run, "backup", format!("{of}: {text}")),
        };
        self.recorder.record(subject, kind, &text, commit.at, commit);
    }
}
