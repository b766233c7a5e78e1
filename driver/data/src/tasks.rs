//! Carries out the backups, restores and deletions of slot data that the journal has as open.
//!
//! A driver that stops cancels their work. They stay open, so the next driver does it again.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use checkpoint::store::Commit;
use driver_controller::Archives;
use driver_event_loop::{EventLoop, context::Context, feature::Feature};
use driver_mailbox::message::{Message, Request, Responder};
use driver_protocol::data_task::{DataCall, DataProgress};
use driver_work::{Basis, Due, Failure, Task, Work};
use executor_plugin::permit::Permit;
use executor_volume::VolumeError;
use reconciler_core::{
    data_task::{self, DriverFacts, Step, VolumeCheck},
    id::ResourceId,
    redact::Redacted,
    run_record::{
        DataAction, DataFailure, DataOutcome, DataTask, TaskEnd, TaskStage, VolumeAction,
    },
};
use tokio::sync::Notify;

use super::staged_archives::StagedArchives;
use crate::{Before, BeforeError, DataError, Done, Job, Worker};

/// The pause before the work of a driver that has lost its permit is tried again.
const RETRY_PAUSE: Duration = Duration::from_secs(2);

pub struct DataTasks {
    pub worker: Worker,
    running: BTreeMap<u64, Running>,
    /// The results that no step has used yet.
    checks: BTreeMap<u64, VolumeCheck>,
}

#[derive(Clone, Default)]
struct Running {
    cancel: Arc<Notify>,
    has_read_volume: Arc<AtomicBool>,
    written: Arc<AtomicU64>,
}

pub fn register(event_loop: &mut EventLoop) {
    event_loop.cx.features.insert(DataTasks {
        worker: crate::worker(),
        running: BTreeMap::new(),
        checks: BTreeMap::new(),
    });
    event_loop.cx.features.register(&TaskFeature);

    event_loop.work.register::<DataTasks>();
    event_loop.work.register::<StagedArchives>();
}

struct TaskFeature;

impl Feature for TaskFeature {
    fn answer(&self, event_loop: &mut EventLoop, request: Request) -> Option<Request> {
        let Request::Data(call, responder) = request else { return Some(request) };
        event_loop.catch_up();
        answer(&mut event_loop.cx, &call, responder);
        None
    }

    fn advance(&self, cx: &mut Context) {
        advance(cx);
    }
}

fn answer(cx: &mut Context, call: &DataCall, responder: Responder<DataProgress>) {
    let now = cx.now();
    match cx.controller.answer_data_call(call, now) {
        Ok((mut progress, commit)) => {
            let running = &cx.features.get::<DataTasks>().running;
            if let Some(job) = running.get(&progress.task.number) {
                progress.written = job.written.load(Ordering::Relaxed);
            }

            if !std::mem::replace(&mut cx.work.has_client, true) {
                cx.facts.request_pass();
            }
            let Some(commit) = commit else { return drop(responder.send(Ok(progress))) };
            let ticket = cx.submit(commit);
            cx.journal.defer(ticket, progress, responder);
            cx.work.has_news = true;
        }
        Err(refusal) => {
            // The plans from before this driver stay valid in any case.
            if !cx.controller.is_driving() {
                cx.submit(Commit { at: now, ..Commit::default() });
            }
            drop(responder.send(Err(refusal)));
        }
    }
}

fn next_step(cx: &Context, task: &DataTask) -> Step {
    let running = cx.features.get::<DataTasks>().running.get(&task.number);
    let check = match cx.features.get::<DataTasks>().checks.get(&task.number) {
        Some(result) => result,
        None if is_on_cluster(cx, task) => &VolumeCheck::Due,
        None => &VolumeCheck::Passed,
    };
    let driver = DriverFacts {
        check,
        fence: cx.controller.fence(),
        since: cx.work.since,
        is_running: running.is_some(),
        has_read_volume: running.is_some_and(|job| job.has_read_volume.load(Ordering::SeqCst)),
    };
    data_task::next_step(cx.controller.cluster(), cx.controller.shape(), task, driver, cx.now())
}

fn is_on_cluster(cx: &Context, task: &DataTask) -> bool {
    let Some(work) = task.action.on_volume() else { return false };
    let provider = cx.work.providers.get(&work.spec.provider);
    provider.is_some_and(|provider| provider.abilities().services.is_some())
}

/// Takes the steps that need no work, such as stopping and starting nodes.
fn advance(cx: &mut Context) {
    if !cx.work.serves_clients || cx.journal.has_barrier() {
        return;
    }
    if cx.controller.is_driving() {
        cx.controller.add_fired_backups(cx.now());
    }
    let record = Arc::clone(cx.controller.cluster().run_record());
    for task in record.open_tasks() {
        if task.is_cancelled
            && let Some(running) = cx.features.get::<DataTasks>().running.get(&task.number)
        {
            running.cancel.notify_one();
        }
        if let Step::Enter(stage) = next_step(cx, task) {
            enter(cx, task, stage, None);
        }
    }
    // A task that has to wait after all is checked again.
    cx.features.get_mut::<DataTasks>().checks.clear();
}

fn enter(cx: &mut Context, task: &DataTask, stage: TaskStage, archives: Option<Archives>) {
    if matches!(stage, TaskStage::Ended(_)) {
        cx.features.get_mut::<DataTasks>().running.remove(&task.number);
    }
    let Some(commit) = cx.controller.advance_data_task(task, stage, archives, cx.now()) else {
        return;
    };
    cx.submit(commit);
    cx.facts.set_trigger("backup");
    cx.facts.request_pass();
    cx.work.has_news = true;
}

/// The `before` commands of `action`. `None` if a person's backup goes without them, because no node is ready.
fn before(cx: &Context, action: &DataAction) -> Result<Option<Vec<Before>>, BeforeError> {
    let Some(work) = action.on_volume() else { return Ok(Some(Vec::new())) };
    let is_backup = matches!(work.action, VolumeAction::ScheduledBackup | VolumeAction::Backup(_));
    // For a second copy they have run already, and their nodes are stopped.
    if !is_backup || work.is_repeat {
        return Ok(Some(Vec::new()));
    }
    let access = cx.dispatcher.access();
    match Before::all(&cx.controller, &work.volume, |name| access.provider(name)) {
        Err(BeforeError::NoNode) if !work.is_scheduled() => Ok(None),
        commands => commands.map(Some),
    }
}

fn failed(cx: &Context, task: &DataTask, kind: DataFailure, why: &str) -> DataOutcome {
    if task.is_cancelled && kind != DataFailure::Incomplete && task.volume().is_some() {
        tracing::info!(why = cx.secrets.cleaned(why), "the {} was cancelled", task.action);
        return DataOutcome::Cancelled;
    }
    let is_unknown = task.action.is_restore() && task.fence != cx.controller.fence();
    let doubt =
        if is_unknown { "; an earlier attempt was interrupted, and may have finished" } else { "" };
    DataOutcome::Failed(kind, Redacted::new(&format!("{}{doubt}", cx.secrets.cleaned(why))))
}

/// Repeats a copy whose volume has changed, or else fails it. Returns the pause before the next work.
fn fold_change(cx: &mut Context, task: &DataTask, change: &str) -> Duration {
    let now = cx.now();
    let mut why = match cx.controller.repeat_with_stop(task, now) {
        Ok(Some(commit)) => {
            tracing::info!(why = cx.secrets.cleaned(change), "repeating the {}", task.action);
            cx.submit(commit);
            cx.facts.request_pass();
            cx.work.has_news = true;
            return Duration::ZERO;
        }
        Ok(None) => {
            format!("{change}; the writer is a job, a node that did not stop, or another program")
        }
        Err(refusal) => {
            format!("{change}, and its writers may not be stopped: {}", refusal.message)
        }
    };

    // The advice for a volume in use is `--stop`, which a schedule does not take.
    let mut kind = DataFailure::InUse;
    if task.action.is_scheduled() {
        kind = DataFailure::Unavailable;
        why.push_str("; `stop = false` in its `backup` accepts files of different moments");
    }
    let outcome = failed(cx, task, kind, &why);
    enter(cx, task, TaskStage::Ended(TaskEnd { outcome, is_seen: false }), None);
    RETRY_PAUSE
}

fn fold_check(cx: &mut Context, number: u64, result: Result<Done, Failure<DataError>>) -> Duration {
    let check = match result {
        Ok(_) => VolumeCheck::Passed,
        Err(Failure::Revoked(_) | Failure::Failed(DataError::Revoked(_))) => return RETRY_PAUSE,
        Err(failure) => {
            VolumeCheck::Failed(Redacted::new(&cx.secrets.cleaned(&failure.to_string())))
        }
    };
    cx.features.get_mut::<DataTasks>().checks.insert(number, check);
    cx.work.has_news = true;
    Duration::ZERO
}

/// A command waits for its own task, and its driver must stay for an inherited deletion.
#[derive(PartialEq)]
pub enum Kind {
    Check,
    InheritedDeletion,
    Other,
}

impl Work<Context> for DataTasks {
    /// The number of the task.
    type Key = u64;
    type Item = Kind;
    type Output = Done;
    type Error = DataError;

    const NAME: &'static str = "data task";
    const BASIS: Basis = Basis::Records;
    const TIME_MAX: Option<Duration> = None;

    fn due(cx: &Context) -> Vec<Due<u64, Kind>> {
        // The result of a running task is still journaled while the driver stops.
        if !cx.work.serves_clients {
            return Vec::new();
        }
        let open = cx.controller.cluster().run_record().open_tasks();
        let mut due = Vec::new();
        for task in open {
            let is_inherited = task.volume().is_none() && task.fence != cx.controller.fence();
            let kind = match next_step(cx, task) {
                Step::Check => Kind::Check,
                Step::Run if is_inherited => Kind::InheritedDeletion,
                Step::Run => Kind::Other,
                Step::Wait | Step::Enter(_) => continue,
            };
            due.push(Due::now(task.number, kind));
        }
        due
    }

    fn start(
        cx: &mut Context,
        number: &u64,
        kind: &Kind,
        permit: Permit,
    ) -> Option<Task<Done, DataError>> {
        let task = cx.controller.cluster().run_record().task(*number)?;
        let running = Running::default();
        let only_checks = *kind == Kind::Check;
        if !only_checks {
            cx.features.get_mut::<DataTasks>().running.insert(*number, running.clone());
        }
        let wake = Arc::clone(&cx.work.wake);
        let shape = Arc::clone(cx.controller.shape());
        let record = Arc::clone(cx.controller.cluster().run_record());
        // A driver of 0.1.3 began a scheduled backup without a task.
        let schedule =
            task.volume().and_then(|volume| crate::Schedule::of(&shape, &record, volume));
        let is_old_run =
            task.action.is_scheduled() && schedule.is_some_and(|open| open.started < cx.work.since);
        let job = Job {
            options: Arc::clone(&cx.work.options),
            release: Some(reconciler_core::release::migrated_release(
                cx.controller.cluster(),
                &shape,
            )),
            shape,
            record,
            action: task.action.clone(),
            is_resumed: is_old_run || task.fence != cx.controller.fence(),
            note_read: Arc::new(move || {
                running.has_read_volume.store(true, Ordering::SeqCst);
                wake();
            }),
            cancel: running.cancel,
            task: task.number,
            written: running.written,
            only_checks,
        };
        let worker = Arc::clone(&cx.features.get::<DataTasks>().worker);
        if only_checks {
            return Some(worker(permit, job));
        }
        let commands = before(cx, &task.action);
        let id = task.volume().cloned().map(ResourceId::volume);
        let record = id.and_then(|id| cx.controller.cluster().resource(&id)).cloned();
        let guards = cx.controller.providers().backends().clone();
        Some(Box::pin(async move {
            // Archives of another backend's volume would push the real ones beyond `keep`.
            if let Some(record) =
                record.filter(|record| !record.is_gone() || job.action.only_reads())
            {
                guards.admit_resource(&record).await.map_err(DataError::OtherBackend)?;
            }
            let commands = commands?;
            let skipped_before = commands.is_none();
            for command in commands.unwrap_or_default() {
                permit.check()?;
                command.run().await?;
            }
            let mut done = worker(permit, job).await?;
            done.report.skipped_before = skipped_before;
            Ok(done)
        }))
    }

    fn fold(
        cx: &mut Context,
        number: &u64,
        kind: &Kind,
        result: Result<Done, Failure<DataError>>,
    ) -> Duration {
        if *kind == Kind::Check {
            return fold_check(cx, *number, result);
        }
        cx.features.get_mut::<DataTasks>().running.remove(number);
        let Some(task) = cx.controller.cluster().run_record().task(*number).cloned() else {
            return RETRY_PAUSE;
        };
        let (outcome, archives) = match result {
            Ok(Done { report, archives, problem: None }) => (DataOutcome::Done(report), archives),
            Ok(Done { archives, problem: Some(error), .. }) => {
                (failed(cx, &task, error.kind(), &error.to_string()), archives)
            }
            Err(Failure::Revoked(_) | Failure::Failed(DataError::Revoked(_))) => {
                return RETRY_PAUSE;
            }
            Err(Failure::Failed(DataError::Volume(VolumeError::Changed(change)))) => {
                return fold_change(cx, &task, &change);
            }
            Err(Failure::Failed(error)) => {
                (failed(cx, &task, error.kind(), &error.to_string()), None)
            }
            Err(failure) => {
                (failed(cx, &task, DataFailure::Unavailable, &failure.to_string()), None)
            }
        };
        enter(cx, &task, TaskStage::Ended(TaskEnd { outcome, is_seen: false }), archives);
        if let Some(volume) = task.volume()
            && task.action.is_restore()
        {
            // It may have been lost. Sending fails only while the driver stops.
            drop(cx.mailbox.send(Message::ResourceSuspect(ResourceId::volume(volume.clone()))));
        }
        RETRY_PAUSE
    }

    fn is_obsolete(cx: &Context, number: &u64, _: &Kind) -> bool {
        cx.controller.cluster().run_record().task(*number).is_none_or(|task| !task.is_open())
    }

    fn delays_exit(kind: &Kind) -> bool {
        *kind == Kind::InheritedDeletion
    }
}
