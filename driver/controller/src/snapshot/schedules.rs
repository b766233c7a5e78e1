//! Builds the views of a run's schedules, and of the slots of jobs that are between two runs.

use driver_calendar::cron;
use driver_protocol::{GroupView, NodeView, status::ScheduleView};
use reconciler_core::{
    desired::{Firings, JobSchedule, RunOutcome, Scheduled},
    observed::NodeRecord,
    reconcile::held_dependency,
};

use super::published::Snapshot;

impl Snapshot {
    /// Every schedule: those of jobs, and then those of backups.
    pub fn schedules(&self) -> Vec<ScheduleView> {
        self.shape.scheduled().map(|of| self.schedule(of)).collect()
    }

    fn schedule(&self, of: Scheduled) -> ScheduleView {
        let (shape, none) = (&self.shape, Firings::default());
        let firings = self.cluster.firings(shape, &of).unwrap_or(&none);
        let (cron, has_nodes) = match &of {
            Scheduled::Job(group) => {
                let mut records = self.cluster.group(group).into_iter().flat_map(|it| it.records());
                let cron = shape.schedule(group).and_then(|schedule| schedule.cron.as_ref());
                (cron, records.any(|record| !record.is_destroyed()))
            }
            Scheduled::Backup(volume) => {
                (shape.run_settings().backups.get(volume).map(|backup| &backup.cron), false)
            }
        };
        let next_at = firings.next.filter(|_| firings.cron.as_ref() == cron);
        ScheduleView {
            schedule: cron.map_or(JobSchedule::MANUAL, |cron| &cron.pattern).to_owned(),
            timezone: cron.map(|cron| cron.timezone.clone()),
            next_at,
            next: cron.zip(next_at).map(|(cron, at)| cron::local(cron, at)),
            idle: firings.open().is_none() && !has_nodes,
            blocked_by: match &of {
                Scheduled::Job(job)
                    if self.cluster.group(job).is_none_or(|seen| seen.started() == 0) =>
                {
                    held_dependency(&self.cluster, shape, job)
                }
                Scheduled::Job(_) | Scheduled::Backup(_) => None,
            },
            runs: firings.runs.iter().rev().map(Into::into).collect(),
            newest_backup: firings.newest.clone(),
            stops_nodes: matches!(&of, Scheduled::Backup(volume)
                if shape.run_settings().backups.get(volume).is_some_and(|backup| backup.stop)),
            stopped: self
                .cluster
                .run_record()
                .stopped()
                .filter(|(task, _)| task.action.is_scheduled())
                .filter(|(task, _)| {
                    task.volume().cloned().map(Scheduled::Backup).as_ref() == Some(&of)
                })
                .map(|(_, slot)| slot.clone())
                .collect(),
            of,
        }
    }

    /// Between runs, a scheduled job has the completions of the last one.
    pub(super) fn note_schedule(&self, view: &mut GroupView) {
        if self.cluster.is_between_runs(&self.shape, &view.group) {
            let records = self.cluster.group(&view.group).into_iter().flat_map(|it| it.records());
            let completed = records.filter(|record| self.has_succeeded(record)).count();
            (view.completed, view.waits_for) = (completed.try_into().ok(), Vec::new());
        }
    }

    /// True if the attempt belongs to the last run of its job, and that succeeded.
    fn has_succeeded(&self, record: &NodeRecord) -> bool {
        let firings = self.cluster.firings(&self.shape, &Scheduled::Job(record.slot.group.clone()));
        let last = firings.and_then(|it| it.runs.last()).filter(|run| run.number == record.round);
        last.and_then(|run| run.end.as_ref())
            .is_some_and(|end| end.outcome == RunOutcome::Succeeded)
    }

    /// Shows the destroyed attempt of a run that has ended as finished, and not as about to restart.
    pub(super) fn between_runs(&self, record: &NodeRecord, node: NodeView) -> NodeView {
        let group = &record.slot.group;
        if !record.is_destroyed() || self.shape.schedule(group).is_none() {
            return node;
        }
        let firings = self.cluster.firings(&self.shape, &Scheduled::Job(group.clone()));
        if firings.and_then(Firings::open).is_some() || self.shape.wanted(&record.slot).is_none() {
            return node;
        }
        let reason = match (node.off, &node.last_error) {
            (true, _) => "stopped",
            (false, None) => "waiting for its next run",
            (false, Some(_)) => "waiting for its next run; the last one failed",
        };
        let reason = reason.to_owned();
        NodeView { completed: self.has_succeeded(record) && !node.off, reason, ..node }
    }
}
