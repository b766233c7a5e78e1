//! Asks the driver for a backup, a restore or a deletion of slot data, and follows that task.

use std::{sync::Arc, time::Duration};

use driver_api::RequestError;
use driver_controller::StartMode;
use driver_data::{DataError, Job};
use driver_mailbox::message::StopReason;
use driver_protocol::{
    Frontend, RefusalCode, Requester,
    data_task::{DataCall, DataOrder, DataProgress, DataRequest},
};
use executor_util::disk::byte_size;
use reconciler_core::{
    data_task::Restart,
    id::LogicalNodeId,
    run_record::{CopyReport, DataAction, DataFailure, DataOutcome, DataTask, TaskStage},
};
use tokio::time::Instant;
use tui_session::{
    attach::Session,
    context::{Context, who},
    driver_gone,
    output::{
        exit::{Exit, Failure},
        print,
    },
    signals::{StopSignals, exit_of},
};

/// The longest wait for nodes to get ready again.
pub const START_TIMEOUT: Duration = Duration::from_mins(10);
const POLL_MIN: Duration = Duration::from_millis(10);
const POLL_MAX: Duration = Duration::from_millis(500);
/// A task that waits for its turn for longer than this says so.
const LONG_WAIT: Duration = Duration::from_secs(3);
const PROGRESS_PERIOD: Duration = Duration::from_secs(5);

/// A task that has ended.
pub struct Ended {
    pub outcome: DataOutcome,
    /// The nodes that it had stopped and that are not ready.
    pub restart: Restart,
    /// The signal for which this command cancelled it.
    pub signal: Option<StopReason>,
}

/// Connects to the driver, or starts one that changes nothing but what the task needs.
pub async fn connect(context: &Context) -> Result<Session, Failure> {
    for _ in 1..driver_gone::DRIVERS_TRIED {
        match Session::open(context, StartMode::Waiting, Duration::ZERO).await {
            // Another command has just started its own.
            Err(failure) if failure.exit == Exit::Refused && context.is_driven()? => {}
            opened => return opened,
        }
    }
    Session::open(context, StartMode::Waiting, Duration::ZERO).await
}

/// Returns the number of the journaled task, or `None` if the driver is too old for that.
pub async fn begin(
    session: &mut Session,
    request: DataRequest,
    typed: Option<String>,
) -> Result<Option<u64>, Failure> {
    match send(session, DataOrder::Begin(request), typed).await? {
        Err(error) if error.code() == Some(&RefusalCode::NoRoute) => Ok(None),
        progress => Ok(Some(progress?.task.number)),
    }
}

/// The outer error means that the embedded driver has failed.
async fn send(
    session: &mut Session,
    order: DataOrder,
    typed: Option<String>,
) -> Result<Result<DataProgress, RequestError>, Failure> {
    let source = Requester { face: Frontend::Cli, who: who(), typed };
    tokio::select! {
        biased;
        answer = Box::pin(session.link.data_task(DataCall { source, order })) => Ok(answer),
        failure = session.own.failed() => Err(failure),
    }
}

/// Sends an order that may be repeated, if need be to the next driver.
async fn poll(
    context: &Context,
    session: &mut Session,
    order: &DataOrder,
) -> Result<DataProgress, Failure> {
    for _ in 1..driver_gone::DRIVERS_TRIED {
        match send(session, order.clone(), None).await? {
            Err(error) if !session.is_own() && driver_gone::is_gone(&error) => {
                *session = connect(context).await?;
            }
            answer => return Ok(answer?),
        }
    }
    Ok(send(session, order.clone(), None).await??)
}

/// Repeats `order` until its task has ended and the nodes are ready again. A signal cancels the task, and
/// another one leaves it to the driver.
pub async fn follow(
    context: &Context,
    session: &mut Session,
    mut order: DataOrder,
    stops: &mut StopSignals,
) -> Result<Ended, Failure> {
    let began = Instant::now();
    let mut notes = Notes::default();
    let mut signal = None;
    let mut deadline = None;
    let mut pause = Duration::ZERO;
    loop {
        let polling = async {
            tokio::time::sleep(pause).await;
            Box::pin(poll(context, session, &order)).await
        };
        let progress = tokio::select! {
            progress = polling => progress.map_err(|failure| unfinished(context, failure))?,
            reason = stops.requested() => {
                let DataOrder::Follow(number) = order else {
                    return Err(unfinished(context, Failure::new(exit_of(reason), "interrupted")));
                };
                print::note("interrupted; cleaning up");
                // The task has ended already, and its nodes may never start.
                deadline = deadline.map(|_| Instant::now());
                signal = Some(reason);
                order = DataOrder::Cancel(number);
                pause = Duration::ZERO;
                continue;
            }
        };
        let DataProgress { task, restart, is_inherited, keeps_nodes_down, written } = progress;
        notes.show(context, &task, began);
        notes.show_progress(written);
        if let TaskStage::Ended(end) = task.stage {
            let is_late = *deadline.get_or_insert(Instant::now() + START_TIMEOUT) <= Instant::now();
            let is_needed = keeps_nodes_down && session.is_own();
            if !is_needed && (is_late || restart.starting.is_empty()) {
                if is_inherited && task.action.is_restore() && end.outcome == DataOutcome::Cancelled
                {
                    print::note(
                        "warning: an interrupted attempt may have replaced the content already; the original is then in a `before-restore` snapshot",
                    );
                }
                return Ok(Ended { outcome: end.outcome, restart, signal });
            }
        }
        pause = (began.elapsed() / 20).clamp(POLL_MIN, POLL_MAX);
    }
}

fn unfinished(context: &Context, mut failure: Failure) -> Failure {
    // This code would say that nothing was changed.
    if failure.exit == Exit::Refused {
        failure.exit = Exit::Unavailable;
    }
    let events = context.command("events");
    failure.details.push(format!(
        "The request is journaled, and goes on whenever a driver runs. `{events}` shows its result."
    ));
    failure
}

/// The progress that has been printed.
#[derive(Default)]
struct Notes {
    waiting: bool,
    stopping: bool,
    starting: bool,
    next_progress: Option<Instant>,
}

impl Notes {
    fn show_progress(&mut self, written: u64) {
        if written == 0 {
            return;
        }

        let now = Instant::now();
        if now >= *self.next_progress.get_or_insert(now + PROGRESS_PERIOD) {
            self.next_progress = None;
            print::note(format!("{} written", byte_size(written)));
        }
    }

    fn show(&mut self, context: &Context, task: &DataTask, began: Instant) {
        let is_queued = task.stage == TaskStage::Queued && task.volume().is_some();
        if is_queued && began.elapsed() > LONG_WAIT && !self.waiting {
            self.waiting = true;
            let status = context.command("status");
            print::note(format!(
                "waiting for other work on the volume or its nodes; see `{status}`"
            ));
        }
        if !task.slots.is_empty() && !self.stopping {
            self.stopping = true;
            if task.action.on_volume().is_some_and(|work| work.is_repeat) {
                print::note("the volume changed during the copy, so it is copied again");
            }
            print::note(format!("stopping {}", names(&task.slots)));
        }
        if !task.slots.is_empty() && task.stopped().is_empty() && !self.starting {
            self.starting = true;
            print::note(format!("starting {}", names(&task.slots)));
        }
    }
}

pub fn names(slots: &[LogicalNodeId]) -> String {
    slots.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

/// Does the work of a request that no driver can journal. On a signal, it waits for that to be undone.
pub async fn run_here(
    context: &Context,
    action: DataAction,
    stops: &mut StopSignals,
) -> Result<CopyReport, Failure> {
    let job = Job {
        only_checks: false,
        options: Arc::new(context.options(StartMode::Waiting, Duration::ZERO)),
        shape: Arc::new(context.loaded.shape.clone()),
        record: Arc::default(),
        action,
        release: None,
        is_resumed: false,
        note_read: Arc::new(|| {}),
        cancel: Arc::default(),
        task: 0,
        written: Arc::default(),
    };
    let mut running = Box::pin(driver_data::run_without_journal(&job));
    tokio::select! {
        result = &mut running => result.map_err(failure_of),
        reason = stops.requested() => {
            print::note("interrupted; cleaning up");
            job.cancel.notify_one();
            running.await.map_err(|error| Failure::new(exit_of(reason), error.to_string()))
        }
    }
}

pub fn failure_of(error: impl Into<DataError>) -> Failure {
    let error = error.into();
    failure(error.kind(), &error.to_string())
}

pub fn failure(kind: DataFailure, message: &str) -> Failure {
    let (exit, hint) = match kind {
        DataFailure::Invalid => (Exit::Invalid, "levelhead volume list"),
        DataFailure::InUse => (
            Exit::Refused,
            "add --stop to stop the nodes that mount it and start them again; stop other containers yourself",
        ),
        DataFailure::Busy => (Exit::Refused, "try again when it has finished"),
        DataFailure::Incomplete => (Exit::Partial, "levelhead volume list"),
        DataFailure::Unavailable => (Exit::Unavailable, "fix that and run the command again"),
    };
    Failure::new(exit, message).hint(hint)
}
