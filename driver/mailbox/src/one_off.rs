//! Runs a command in a node of its own: asks for the node, waits for it, and lets it go.

use std::{sync::Arc, time::Duration};

use driver_controller::snapshot::published::Snapshot;
use driver_protocol::{ExecRequest, Refusal, RefusalKind, refusal::refuse};
use executor_plugin::{ExecInput, ExecIo, ExecOutput};
use reconciler_core::{
    effect::ExitStatus,
    id::LogicalNodeId,
    observed::{NodeRecord, NodeStage},
    time::Millis,
};
use tokio::{
    sync::{mpsc, watch},
    time::{sleep, timeout},
};

use super::{
    exec::{Running, WHO_MAX},
    handle::Handle,
    message::{Message, Request},
};

/// The time between two looks at what a slow node waits for.
const NOTE_PERIOD: Duration = Duration::from_secs(5);
/// How long the exit status waits for the removal of the node.
const REMOVAL_TIME: Duration = Duration::from_mins(1);
/// The byte that Ctrl-C sends on a raw terminal.
const CTRL_C: u8 = 3;
/// The status of a command that is interrupted before it starts: that of SIGINT.
const INTERRUPTED: ExitStatus = ExitStatus::Signal(2);

/// Keeps a one-off group in the shape until it is dropped, for whatever reason.
struct Attendance {
    client: Option<Arc<()>>,
    handle: Handle,
}

impl Drop for Attendance {
    fn drop(&mut self) {
        self.client = None;
        // If the driver has stopped, the next one removes the group.
        drop(self.handle.inbox.send(Message::Unattended));
    }
}

/// The node of one command.
struct OneOff {
    handle: Handle,
    slot: LogicalNodeId,
    output: mpsc::Sender<ExecOutput>,
    has_terminal: bool,
}

impl Handle {
    /// Journals a new node of the group `request.subject`. The result runs the command once the
    /// node is ready, and ends when the node is gone.
    pub(super) async fn exec_in_new_node(
        &self,
        mut request: ExecRequest,
        limit: Millis,
        io: ExecIo,
    ) -> Result<(LogicalNodeId, Running), Refusal> {
        let unknown = |_| refuse(RefusalKind::Invalid, "the subject is not the name of a group");
        let of = request.subject.parse().map_err(unknown)?;
        let (who, alive) = (request.who.chars().take(WHO_MAX).collect(), Arc::new(()));
        let client = Arc::downgrade(&alive);
        let attendance = Attendance { client: Some(alive), handle: self.clone() };
        let group = self.request(|answer| Request::OneOff { of, who, client, answer }).await?;
        let slot = LogicalNodeId::new(group, 0);
        request.subject = slot.to_string();
        let (output, has_terminal) = (io.output.clone(), request.terminal.is_some());
        let node = OneOff { handle: self.clone(), slot: slot.clone(), output, has_terminal };
        let running = async move {
            let status = Box::pin(node.run(request, Duration::from_millis(limit.get()), io)).await;
            drop(attendance);
            node.await_removal().await;
            status
        };
        Ok((slot, Box::pin(running)))
    }
}

impl OneOff {
    async fn run(
        &self,
        request: ExecRequest,
        limit: Duration,
        mut io: ExecIo,
    ) -> Result<ExitStatus, Refusal> {
        let (typed, input) = mpsc::channel(64);
        let source = std::mem::replace(&mut io.input, input);
        let (is_waiting, was_waiting) = watch::channel(self.has_terminal);
        let command = async {
            tokio::select! {
                ready = self.await_ready() => ready?,
                () = sleep(limit) => return Err(self.not_started(&self.reason())),
                () = io.stop.requested(&io.output) => return Ok(INTERRUPTED),
                () = self.report_progress() => {}
            }
            is_waiting.send_replace(false);
            self.handle.exec_in_node(request, io).await?.1.await
        };
        tokio::select! {
            status = command => status,
            () = forward(source, typed, was_waiting) => Ok(INTERRUPTED),
        }
    }

    /// Waits until the node is ready. Its first failure ends the wait, because a person can decide
    /// better whether to try again.
    async fn await_ready(&self) -> Result<(), Refusal> {
        let mut outcome = Ok(());
        let is_over = |snapshot: &Arc<Snapshot>| {
            let record = snapshot.cluster().record(&self.slot);
            let is_removed = snapshot.shape().wanted(&self.slot).is_none();
            let removal = is_removed.then_some("its group was removed");
            if let Some(why) = record.and_then(|it| failure(it)).or(removal) {
                outcome = Err(self.not_started(why));
            }
            outcome.is_err() || record.is_some_and(|it| it.is_ready())
        };
        let mut published = self.handle.published();
        published.wait_for(is_over).await.map_err(|_closed| Refusal::driver_stopped())?;
        outcome
    }

    async fn await_removal(&self) {
        let (mut published, group) = (self.handle.published(), &self.slot.group);
        let is_gone = |it: &Arc<Snapshot>| {
            it.shape().group(group).is_none() && it.cluster().record(&self.slot).is_none()
        };
        let removed = async { published.wait_for(is_gone).await.is_ok() };
        if timeout(REMOVAL_TIME, removed).await != Ok(true) {
            self.note(&format!("warning: {} is not removed yet: {}", self.slot, self.reason()));
        }
    }

    /// Says what a slow node waits for. It never returns.
    async fn report_progress(&self) {
        sleep(NOTE_PERIOD).await;
        let mut last = String::new();
        loop {
            let reason = self.reason();
            if reason != last {
                self.note(&format!("starting {}: {reason}", self.slot));
                last = reason;
            }
            sleep(NOTE_PERIOD).await;
        }
    }

    fn reason(&self) -> String {
        let snapshot = Arc::clone(&self.handle.published().borrow());
        let views = snapshot.explanations(&self.slot.to_string()).unwrap_or_default();
        views.into_iter().next().map(|view| view.node.reason).unwrap_or_default()
    }

    /// Writes a line to the client's standard error, unless that is full.
    fn note(&self, text: &str) {
        let end = if self.has_terminal { "\r\n" } else { "\n" };
        let line = text.replace(char::is_control, " ") + end;
        drop(self.output.try_send(ExecOutput::Stderr(line.into_bytes())));
    }

    fn not_started(&self, why: &str) -> Refusal {
        let hint = Some(format!("levelhead events {}", self.slot));
        let message =
            format!("the command did not run, because {} did not start: {why}", self.slot);
        Refusal { hint, ..refuse(RefusalKind::Unavailable, message) }
    }
}

fn failure(record: &NodeRecord) -> Option<&str> {
    if let NodeStage::Failed { failure, .. } | NodeStage::Destroyed { failure: Some(failure), .. } =
        &record.stage
    {
        return Some(failure.message.as_str());
    }
    record.hold.as_ref().map(|hold| hold.text.as_str())
}

/// Passes input on. Returns only for a Ctrl-C on a terminal while the node `is_waiting` to start.
async fn forward(
    mut from: mpsc::Receiver<ExecInput>,
    to: mpsc::Sender<ExecInput>,
    is_waiting: watch::Receiver<bool>,
) {
    while let Some(item) = from.recv().await {
        if *is_waiting.borrow() && matches!(&item, ExecInput::Stdin(it) if it.contains(&CTRL_C)) {
            return;
        }
        drop(to.send(item).await);
    }
    drop(to);
    std::future::pending::<()>().await;
}
