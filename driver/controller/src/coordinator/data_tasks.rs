//! Journals the requests for backups, restores and deletions of slot data, and each of their steps.

use std::sync::Arc;

use checkpoint::{model::event::Subject, store::Commit};
use driver_planner::plan::guardrails;
use driver_protocol::{
    Change, Edit, Refusal, RefusalKind,
    data_task::{DataCall, DataOrder, DataProgress, DataRequest},
    refusal::refuse,
    requester::Requester,
};
use reconciler_core::{
    data_task::{self, Admission, Switch, TaskRefusal},
    id::ResourceId,
    redact::Redacted,
    run_record::{
        DataAction, DataFailure, DataOutcome, DataTask, Restored, RunFact, TaskEnd, TaskStage,
        VolumeAction,
    },
    time::Timestamp,
    volume_move,
};

use super::{schedules::Archives, state::Controller};
use crate::worklist::mark_changed;

impl Controller {
    /// Answers a client. If there is a commit, the answer must wait for it.
    pub fn answer_data_call(
        &mut self,
        DataCall { source, order }: &DataCall,
        now: Timestamp,
    ) -> Result<(DataProgress, Option<Commit>), Refusal> {
        let before = Arc::clone(self.cluster.run_record());
        let mut commit = Commit { at: now, ..Commit::default() };
        self.keep_plans_valid();
        let mut task = match order {
            DataOrder::Begin(request) => self.begin_data_task(request, source, &mut commit)?,
            DataOrder::Follow(number) | DataOrder::Cancel(number) => {
                let known = before.task(*number).cloned();
                known.ok_or_else(|| {
                    let text = "that backup, restore or deletion is no longer in the journal";
                    refuse(RefusalKind::Invalid, text).with_hint("levelhead events")
                })?
            }
        };
        if let TaskStage::Ended(end) = &mut task.stage {
            end.is_seen = true;
        } else if matches!(order, DataOrder::Cancel(_)) && !task.is_cancelled {
            task.is_cancelled = true;
            // The outcome of a schedule's task is kept only for a client.
            task.who.get_or_insert_with(|| Redacted::new(&source.who));
            if task.volume().is_some() {
                self.record_task(&task, &format!("{} asks to cancel it", source.who), &mut commit);
            }
        }
        self.put_task(task.clone());
        let record = Arc::clone(self.cluster.run_record());
        if record.open_tasks().chain([&task]).any(|task| !task.slots.is_empty()) {
            self.start_driving();
        }
        let progress = DataProgress {
            restart: data_task::restart_of(&self.cluster, self.shape(), &task),
            is_inherited: task.fence != self.fence(),
            keeps_nodes_down: record.stopped().next().is_some()
                || record.restoring().next().is_some(),
            task,
            written: 0,
        };
        Ok((progress, (record != before || !commit.is_empty()).then_some(commit)))
    }

    fn begin_data_task(
        &mut self,
        request: &DataRequest,
        source: &Requester,
        commit: &mut Commit,
    ) -> Result<DataTask, Refusal> {
        let who = &source.who;
        self.providers.backends().check(&self.cluster)?;
        let admitted = data_task::admit(
            &self.cluster,
            self.shape(),
            &request.action,
            who,
            self.fence(),
            commit.at,
        );
        let task = match admitted.map_err(|why| refusal(&why))? {
            Admission::Joined(task) => return Ok(task),
            Admission::New(task) => task,
        };
        guardrails::check_data(&self.cluster, self.shape(), &task.action, source.typed.as_deref())?;
        if let Some(work) = task.action.on_volume() {
            let slots = data_task::nodes_in_the_way(&self.cluster, self.shape(), work);
            if !slots.is_empty() {
                let stop = Edit::Stop { subjects: slots.iter().map(ToString::to_string).collect() };
                let override_maintenance = request.override_maintenance.clone();
                let stop = Change { override_maintenance, ..stop.into() };
                // It is refused wherever the command `stop` would be.
                self.prepare_plan(&stop, commit.at)?;
                let overridden = self.admit(&stop, who, commit.at)?;
                self.record_maintenance(&stop, who, overridden.as_deref(), commit);
            }
            if work.is_scheduled() {
                self.begin_backup(&work.volume, commit);
                if work.stop {
                    // It waits for a deploy in progress, which needs a driver too.
                    self.start_driving();
                }
            }
        }
        self.record_task(&task, &format!("requested by {who}{}", details(&task.action)), commit);
        Ok(task)
    }

    /// Queues `task` again, to stop the writers that changed the volume during its first copy. Returns
    /// `None` if a stop would not help.
    ///
    /// # Errors
    ///
    /// The user has not asked for this stop, so it overrides no guardrail and no maintenance window.
    pub fn repeat_with_stop(
        &mut self,
        task: &DataTask,
        now: Timestamp,
    ) -> Result<Option<Commit>, Refusal> {
        let Some(repeat) = data_task::repeat_with_stop(&self.cluster, self.shape(), task) else {
            return Ok(None);
        };
        guardrails::check_data(&self.cluster, self.shape(), &repeat.action, None)?;
        if let Some(work) = repeat.action.on_volume() {
            let slots = data_task::nodes_in_the_way(&self.cluster, self.shape(), work);
            let stop = Edit::Stop { subjects: slots.iter().map(ToString::to_string).collect() };
            self.admit(&stop.into(), "the driver", now)?;
        }

        let mut commit = Commit { at: now, ..Commit::default() };
        let text = "the volume changed during the copy; repeating it with the writers stopped";
        self.record_task(&repeat, text, &mut commit);
        self.put_task(DataTask { stage: TaskStage::Queued, since: now, ..repeat });
        // It waits for a deploy in progress, which needs a driver too.
        self.start_driving();
        Ok(Some(commit))
    }

    /// Adds a task for each schedule of backups that has fired. Its first step journals it.
    pub fn add_fired_backups(&mut self, now: Timestamp) {
        while let Some(task) = data_task::fired(&self.cluster, self.shape(), self.fence(), now) {
            self.put_task(task);
        }
    }

    /// Takes `task` to `stage`, and stops or starts its nodes. The next pass opens a repair for that.
    /// Returns `None` if it has to wait.
    pub fn advance_data_task(
        &mut self,
        task: &DataTask,
        mut stage: TaskStage,
        archives: Option<Archives>,
        now: Timestamp,
    ) -> Option<Commit> {
        let mut commit = Commit { at: now, ..Commit::default() };
        if let TaskStage::Ended(TaskEnd { outcome, .. }) = &mut stage {
            self.relocate_after(task, outcome, &mut commit);
            if let (Some(work), DataOutcome::Done(_)) = (task.action.on_volume(), &*outcome) {
                if let VolumeAction::Restore { release, .. } = work.action {
                    let restore = Restored { at: now, release };
                    self.cluster.fold_run_record(RunFact::Restored(work.volume.clone(), restore));
                }
                if work.is_restore() || work.keeps_current {
                    self.cluster.fold_run_record(RunFact::Reverted(work.volume.clone(), None));
                }
            }
            match task.volume() {
                Some(volume) if task.action.is_scheduled() => {
                    self.end_backup(volume, outcome, archives, &mut commit);
                }
                Some(_) | None => self.record_task(task, &summary(outcome), &mut commit),
            }
            let was_interrupted = task.stage == TaskStage::Active && task.fence != self.fence();
            if was_interrupted && task.action.is_restore() && *outcome == DataOutcome::Cancelled {
                let text = "an interrupted attempt may have replaced the content; the original is \
                            then in a `before-restore` snapshot";
                self.record_task(task, text, &mut commit);
            }
        }
        let stops = stage == TaskStage::Active;
        let old = Arc::clone(self.shape());
        let Switch { task, slots, shape } =
            data_task::switch(&self.cluster, &old, task, stage, now);
        // A group accepts no edit while its rollback is verified.
        if stops && slots.iter().any(|slot| self.operations.is_rolling_back(&slot.group)) {
            return None;
        }
        let verb = if stops { "stopping" } else { "starting" };
        for slot in &slots {
            self.record_task(&task, &format!("{verb} {slot}"), &mut commit);
        }
        if let Some(shape) = shape {
            self.start_driving();
            self.desired.set_aside(shape, &mut commit);
            mark_changed(&mut self.cluster, self.desired.shape(), &old);
        }
        if task.action.is_restore() && !task.is_open() {
            // Any node may have waited for the volume.
            self.mark_all();
        }
        self.put_task(task);
        Some(commit)
    }

    /// Gives the run a lost volume that `task` has restored on another host.
    fn relocate_after(&mut self, task: &DataTask, outcome: &mut DataOutcome, commit: &mut Commit) {
        let (Some(work), DataOutcome::Done(_)) = (task.action.on_volume(), &*outcome) else {
            return;
        };
        let Some(request) = data_task::relocation(&self.cluster, work) else { return };
        match volume_move::begin(&self.cluster, self.shape(), &request) {
            Ok(next) => {
                self.desired.set_aside(next, commit);
                self.schedule_resources(false, commit.at);
            }
            Err(why) => {
                let text = format!("the data is on host {}, but cannot be used: {why}", request.to);
                *outcome = DataOutcome::Failed(DataFailure::Unavailable, Redacted::new(&text));
            }
        }
    }

    /// Keeps tasks from starting the nodes that `edit` stops, from waiting for those that it starts, and
    /// from bringing back a volume that it deletes.
    pub(super) fn overrule_data_tasks(&mut self, edit: &Edit) {
        let record = Arc::clone(self.cluster.run_record());
        for task in record.open_tasks() {
            let mut task = if let Edit::Stop { subjects } | Edit::Start { subjects } = edit {
                data_task::left_to_person(task, subjects)
            } else {
                task.clone()
            };
            let id = task.volume().cloned().map(ResourceId::volume);
            let volume = id.and_then(|id| self.cluster.resource(&id));
            task.is_cancelled |=
                task.action.is_restore() && volume.is_some_and(|volume| volume.deletion.is_some());
            self.put_task(task);
        }
    }

    fn put_task(&mut self, task: DataTask) {
        self.cluster.fold_run_record(RunFact::Task(Box::new(task)));
    }

    fn record_task(&mut self, task: &DataTask, text: &str, commit: &mut Commit) {
        let kind = if task.action.only_reads() { "backup" } else { "resource" };
        let text = format!("{}: {text}", task.action);
        self.recorder.record(Subject::Run, kind, &text, commit.at, commit);
    }
}

fn details(action: &DataAction) -> String {
    match action {
        DataAction::Volume(work) => match &work.action {
            VolumeAction::ScheduledBackup => String::new(),
            VolumeAction::Snapshot(_) if work.keeps_current => String::new(),
            VolumeAction::Backup(path) | VolumeAction::Snapshot(path) => {
                let path = path.to_string();
                format!(", as {}", path.rsplit('/').next().unwrap_or_default())
            }
            VolumeAction::Restore { name, .. } => format!(", from {name}"),
        },
        DataAction::DeleteSlotData(sets) => {
            let mut names: Vec<_> =
                sets.iter()
                    .map(|set| {
                        if set.is_shared { "the releases".to_owned() } else { set.slot.to_string() }
                    })
                    .collect();
            names.dedup();
            format!(", for {}", names.join(", "))
        }
    }
}

fn summary(outcome: &DataOutcome) -> String {
    match outcome {
        DataOutcome::Done(report) => match &report.previous {
            Some(snapshot) => format!("done; the earlier content is in {snapshot}"),
            None => "done".to_owned(),
        },
        DataOutcome::Failed(_, why) => format!("failed: {why}"),
        DataOutcome::Cancelled => "cancelled".to_owned(),
    }
}

fn refusal(why: &TaskRefusal) -> Refusal {
    use RefusalKind::{Busy, Forbidden, Invalid};
    let (kind, hint) = match why {
        TaskRefusal::Busy { verb, volume } => (
            Forbidden,
            format!(
                "try again when it has finished, or run `levelhead volume {verb} {volume} --cancel`"
            ),
        ),
        TaskRefusal::Moving { volume, to } => {
            (Forbidden, driver_planner::moves::volumes::wait_for(volume, to))
        }
        TaskRefusal::NoSchedule(volume) => {
            (Invalid, format!("levelhead volume backup {volume} {volume}.tar"))
        }
        TaskRefusal::Relocation(_) => (Forbidden, "levelhead status".to_owned()),
        TaskRefusal::TooMany => (Busy, "try again when some have finished".to_owned()),
    };
    refuse(kind, why.to_string()).with_hint(hint)
}
