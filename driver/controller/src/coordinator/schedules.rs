//! Journals the firings of schedules, and the results of backups. The core decides when they fire.

use checkpoint::{model::event::Subject, store::Commit};
use driver_protocol::{status::ScheduledRunView, utc_second};
use reconciler_core::{
    backup::NewestBackup,
    desired::{BackupFile, Firings, RunEnd, RunOutcome, Scheduled, ScheduledRun},
    id::ResourceName,
    redact::Redacted,
    run::{RunDecision, RunRule, ScheduleChange},
    run_record::{DataOutcome, RunFact},
    time::Millis,
};

use super::state::Controller;

/// A run that starts more than this after its firing is reported as made up.
const LATE: Millis = Millis::from_secs(60);

/// The archives of a schedule after a backup that has written one.
pub struct Archives {
    /// Those that `keep` may delete later.
    pub kept: Vec<BackupFile>,
    /// The new archive, unless it may be inconsistent.
    pub newest: Option<NewestBackup>,
}

impl Controller {
    /// Applies time limits, open ports and schedules. `commit` gets their changes together with the records of
    /// its pass, so no node of a run exists unless its firing is durable.
    pub(super) fn follow_schedules(&mut self, commit: &mut Commit) {
        self.follow(RunRule::TimeLimit, commit.at);
        self.follow(RunRule::Exposure, commit.at);
        for decision in self.follow(RunRule::Schedule, commit.at) {
            let RunDecision::Schedule(change) = decision else { continue };
            self.record_firing(&change, commit);
            let ScheduleChange { of, firings, .. } = *change;
            if let Scheduled::Job(group) = &of {
                let count = self.shape().group(group).map_or(0, |group| group.count);
                self.cluster.mark_group(group, count);
            }
            self.set_firings(of, firings);
        }
    }

    /// Opens a run of the schedule of `volume` on request, unless one is open.
    pub(super) fn begin_backup(&mut self, volume: &ResourceName, commit: &mut Commit) {
        let of = Scheduled::Backup(volume.clone());
        let mut firings = self.cluster.firings(self.shape(), &of).cloned().unwrap_or_default();
        if firings.open().is_some() {
            return;
        }
        // The second of the start names the archive.
        let last = firings.runs.last().and_then(|run| run.started).unwrap_or_default();
        firings.begin(None);
        if let Some(run) = firings.open_mut() {
            run.started = Some(commit.at.max(last.after(Millis::from_secs(1))));
        }
        self.set_firings(of, Some(firings));
    }

    /// Ends the open run of the schedule of `volume`, unless that schedule has been removed.
    pub(super) fn end_backup(
        &mut self,
        volume: &ResourceName,
        outcome: &DataOutcome,
        archives: Option<Archives>,
        commit: &mut Commit,
    ) {
        let of = Scheduled::Backup(volume.clone());
        let Some(mut firings) = self.cluster.firings(self.shape(), &of).cloned() else { return };
        let (outcome, detail) = match outcome {
            DataOutcome::Done(report) => {
                (RunOutcome::Succeeded, report.archive.as_deref().map(Redacted::new))
            }
            DataOutcome::Failed(_, why) => (RunOutcome::Failed, Some(why.clone())),
            DataOutcome::Cancelled => (RunOutcome::Stopped, None),
        };
        let Some(run) = firings.end(RunEnd::new(commit.at, outcome, detail)) else { return };
        self.record_end(&of, run, commit);
        if outcome == RunOutcome::Failed {
            let summary = ScheduledRunView::from(run).summary();
            self.recorder.notifications.add_failed_backup(volume, &summary, commit.at);
        }
        if let Some(Archives { kept, newest }) = archives {
            firings.archives = kept;
            firings.newest = newest.or(firings.newest);
        }
        self.set_firings(of, Some(firings));
    }

    fn set_firings(&mut self, of: Scheduled, firings: Option<Firings>) {
        self.cluster.fold_run_record(RunFact::Firings(of, firings.map(Box::new)));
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
