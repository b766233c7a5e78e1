//! The console's event loop: wait for input, update the model, draw.

use std::{
    fs::File,
    io,
    time::{Duration, Instant},
};

use driver_protocol::{Edit, ResourceView, UsageView};
use tokio::{sync::watch, time::sleep};
use tui_kit::options::Options;
use tui_model::{
    connection::{Ask, Connection, ConsoleLink, DriverLink, Lost, Reply, Request},
    message::{Cmd, Farewell, Key, Msg, Perf},
    model::{
        Model,
        external::{Finished, Program},
        facts::Fact,
        logs::source::Status,
    },
};

use super::{
    clock::Clock,
    error::ConsoleError,
    files,
    recording::Recorder,
    redraw_timer,
    tools::{Received, Tools},
    usage::UsageFeed,
};
use crate::{
    terminal::{Caught, Input, KeyEvent, Screen, Signals, guarded},
    update::{change::tools, show, update},
};

/// The minimum interval between frames that are not a response to the user.
const FRAME: Duration = Duration::from_millis(16);
/// More characters than any field takes.
const PASTE_MAX: usize = 256;

/// Runs the console until the user quits, and records the session to `record` if given. The
/// terminal is always restored before this returns.
///
/// # Errors
///
/// Fails if the terminal is missing, fails or is closed, or if a termination signal is received.
pub async fn run(
    link: ConsoleLink,
    options: Options,
    record: Option<File>,
) -> Result<(), ConsoleError> {
    let options = Options { keys: options.keys.without_tools(), ..options };
    // The other ends are dropped at once, so confirmed plans go through `link`.
    let (tools, _) = Tools::new();
    let ConsoleLink { snapshots: mut states, requests, replies, again } = link;
    let (shown, snapshots) = watch::channel(Connection::from(&*states.borrow_and_update()));
    let forward = async move {
        while states.changed().await.is_ok() {
            shown.send_replace(Connection::from(&*states.borrow_and_update()));
        }
        drop(shown);
        std::future::pending().await
    };
    let console = run_with_resources(
        DriverLink { snapshots, requests, replies, again },
        watch::channel(Vec::new()).1,
        tools,
        UsageFeed::new(None),
        options,
        record,
    );
    tokio::select! {
        ended = Box::pin(console) => ended,
        never = forward => never,
    }
}

/// Like [`run`], and also has `tools` and shows `resources`, which are read whenever a snapshot
/// arrives.
#[doc(hidden)]
pub async fn run_with_resources(
    link: DriverLink,
    resources: watch::Receiver<Vec<ResourceView>>,
    tools: Tools,
    usage: UsageFeed,
    options: Options,
    record: Option<File>,
) -> Result<(), ConsoleError> {
    let signals = Signals::listen()?;
    let screen = Screen::take(options.sync)?;
    let input = Input::start()?;
    let (width, height) = Screen::size()?;
    let recorder =
        record.map(|file| Recorder::begin(file, &options, (width, height))).transpose()?;
    let model = Model::new(options, width, height);
    let mut console = Console {
        clock: Clock::start(),
        link,
        resources,
        tools,
        cost: usage.cost_feed(),
        drivers: usage.drivers_feed(),
        usage,
        link_open: true,
        replies_open: true,
        signals,
        screen,
        input,
        model,
        recorder,
        painted: None,
        urgent: true,
    };
    let exit = console.serve().await?;
    drop(console);
    match exit {
        Farewell::Asked => Ok(()),
        Farewell::HungUp => Err(ConsoleError::HungUp),
        Farewell::Signal(number) => Err(ConsoleError::Signalled(number)),
    }
}

struct Console {
    clock: Clock,
    link: DriverLink,
    resources: watch::Receiver<Vec<ResourceView>>,
    tools: Tools,
    usage: UsageFeed,
    cost: super::cost::CostFeed,
    drivers: super::drivers::DriversFeed,
    link_open: bool,
    replies_open: bool,
    signals: Signals,
    // Dropped before `input`, so that the terminal is restored even if that thread is slow to exit.
    screen: Screen,
    input: Input,
    model: Model,
    recorder: Option<Recorder>,
    painted: Option<Instant>,
    urgent: bool,
}

/// The event that woke the loop.
enum Woken {
    Key(Option<KeyEvent>),
    Link(bool),
    Reply(Option<Reply>),
    Signal(Caught),
    Tool(Received),
    Usage(Option<UsageView>),
    Cost(Option<driver_protocol::CostView>),
    Drivers(driver_protocol::Drivers),
    Time,
}

impl Console {
    async fn serve(&mut self) -> Result<Farewell, ConsoleError> {
        self.fold_quietly(Msg::Tick(self.clock.now()));
        let mut exit = self.fold_connection()?;
        while exit.is_none() {
            self.show_resources();
            self.tools.want(self.model.logs.request.as_ref());
            self.paint()?;
            self.tools.watch(self.model.interest());
            let woken = self.wait().await;
            exit = self.handle(woken)?;
            if let Some(program) = self.model.program.take().filter(|_| exit.is_none()) {
                exit = self.run_program(program).await?;
            }
        }
        Ok(exit.unwrap_or(Farewell::Asked))
    }

    /// Lends the terminal to `program`. An embedded driver keeps running meanwhile.
    async fn run_program(&mut self, program: Program) -> Result<Option<Farewell>, ConsoleError> {
        if matches!(
            program,
            Program::Trace(_) | Program::Report(_) | Program::FindEdits | Program::BackUp(_)
        ) {
            self.tools.start(program);
            return Ok(None);
        }
        self.tools.want(None);
        self.input.stop();
        Screen::leave()?;
        let finished = tokio::select! {
            biased;
            signal = self.signals.in_background() => return Ok(Some(Farewell::Signal(signal?))),
            finished = self.tools.run(program) => finished,
        };
        self.screen.enter()?;
        self.input = Input::start()?;
        for msg in [Msg::Tick(self.clock.now()), self.resize_message()?] {
            self.fold(msg)?;
        }
        self.finish(finished)
    }

    fn finish(&mut self, finished: Finished) -> Result<Option<Farewell>, ConsoleError> {
        self.record(|recorder| recorder.note_finished(finished.clone()));
        let cmds = guarded(|| tools::finished(&mut self.model, finished));
        self.execute_all(cmds)
    }

    /// Waits for an event, or until the screen needs a redraw.
    async fn wait(&mut self) -> Woken {
        let timeout = self.timeout();
        let takes_logs = !self.model.paused || self.model.logs.status == Status::Loading;
        tokio::select! {
            biased;
            caught = self.signals.next() => Woken::Signal(caught),
            key = self.input.next() => Woken::Key(key),
            reply = self.link.replies.recv(), if self.replies_open => Woken::Reply(reply),
            changed = self.link.snapshots.changed(), if self.link_open => Woken::Link(changed.is_ok()),
            usage = self.usage.next(&self.model) => Woken::Usage(usage),
            cost = self.cost.next(&self.model) => Woken::Cost(cost),
            drivers = self.drivers.next() => Woken::Drivers(drivers),
            () = async { sleep(timeout.unwrap_or_default()).await }, if timeout.is_some() => Woken::Time,
            received = self.tools.next(takes_logs) => Woken::Tool(received),
        }
    }

    /// The time until the next redraw, or `None` to sleep indefinitely.
    fn timeout(&self) -> Option<Duration> {
        if self.model.is_dirty() {
            let since = self.painted.map_or(FRAME, |at| at.elapsed());
            return Some(FRAME.saturating_sub(since));
        }
        redraw_timer::next_wake(&self.model).map(|wait| Duration::from_millis(wait.get()))
    }

    fn handle(&mut self, woken: Woken) -> Result<Option<Farewell>, ConsoleError> {
        let mut batch = vec![Msg::Tick(self.clock.now())];
        match woken {
            Woken::Time => {}
            Woken::Tool(Received::Logs(delivery)) => self.model.show_logs(delivery),
            // Most searches find nothing new, which needs neither a frame nor a line of the recording.
            Woken::Tool(Received::Finished(Finished::Fact(Fact::Edits(edits))))
                if edits == self.model.facts.edits => {}
            Woken::Tool(Received::Finished(result)) => {
                let exit = self.fold(Msg::Tick(self.clock.now()))?;
                return if exit.is_some() { Ok(exit) } else { self.finish(result) };
            }
            Woken::Usage(usage) => {
                self.model.show_usage(usage.as_ref());
                self.record(|recorder| recorder.note_usage(usage));
            }
            Woken::Cost(cost) => {
                if self.model.show_cost(cost.clone()) {
                    self.record(|recorder| recorder.note_cost(cost));
                }
            }
            Woken::Drivers(drivers) => self.model.show_drivers(drivers),
            Woken::Key(key) => return self.keys(key),
            Woken::Reply(Some(reply)) => return self.reply(reply),
            Woken::Reply(None) => {
                self.replies_open = false;
                batch.push(self.lost("the connection was closed"));
            }
            Woken::Link(true) => {
                let exit = self.fold(Msg::Tick(self.clock.now()))?;
                return if exit.is_some() { Ok(exit) } else { self.fold_connection() };
            }
            Woken::Link(false) => {
                self.link_open = false;
                batch.push(self.lost("the connection was closed"));
            }
            Woken::Signal(Caught::Message(msg)) => batch.push(msg),
            Woken::Signal(Caught::Continued) => {
                self.screen.enter()?;
                batch.push(self.resize_message()?);
                batch.push(Msg::Resumed);
            }
            Woken::Signal(Caught::Resized) => batch.push(self.resize_message()?),
        }
        self.fold_all(batch)
    }

    fn fold_all(&mut self, batch: Vec<Msg>) -> Result<Option<Farewell>, ConsoleError> {
        for msg in batch {
            if let Some(exit) = self.fold(msg)? {
                return Ok(Some(exit));
            }
        }
        Ok(None)
    }

    /// Handles a reply, and the messages that were sent with it.
    fn reply(&mut self, reply: Reply) -> Result<Option<Farewell>, ConsoleError> {
        self.urgent = true;
        let mut exit = self.fold_all(vec![Msg::Tick(self.clock.now()), Msg::Reply(reply)])?;

        // One may say that the apply has started a driver. A `q` before it would stop that without asking.
        while exit.is_none()
            && let Some(message) = self.tools.waiting()
        {
            exit = self.finish(message)?;
        }
        Ok(exit)
    }

    /// Handles all queued input. A closed input channel counts as a hangup.
    fn keys(&mut self, first: Option<KeyEvent>) -> Result<Option<Farewell>, ConsoleError> {
        self.urgent = true;
        let mut exit = self.fold(Msg::Tick(self.clock.now()))?;

        let mut next = Some(first.unwrap_or(KeyEvent::Hangup));
        while exit.is_none()
            && let Some(event) = next
        {
            exit = match event {
                KeyEvent::Key(key, read) => self.fold(Msg::Key(key, self.clock.at(read)))?,
                KeyEvent::Paste(text) => self.paste(&text)?,
                KeyEvent::Click(column, row) => self.fold(Msg::Click { column, row })?,
                KeyEvent::Hangup => self.fold(Msg::Hangup)?,
            };
            next = self.input.waiting();
        }
        Ok(exit)
    }

    /// Types the first line of `text` into the open field. Pasted text never acts as keys.
    fn paste(&mut self, text: &str) -> Result<Option<Farewell>, ConsoleError> {
        if !self.model.key_context().takes_text() {
            return self.finish(Finished::Message("ignored the pasted text".to_owned()));
        }

        let now = self.clock.now();
        let line = text.trim().chars().take_while(|c| !c.is_control()).take(PASTE_MAX);
        self.fold_all(line.map(|c| Msg::Key(Key::Char(c), now)).collect())
    }

    fn resize_message(&mut self) -> Result<Msg, ConsoleError> {
        self.urgent = true;
        let (width, height) = Screen::size()?;
        Ok(Msg::Resize { width, height })
    }

    fn fold_connection(&mut self) -> Result<Option<Farewell>, ConsoleError> {
        let connection = self.link.snapshots.borrow_and_update().clone();
        match connection {
            Connection::Connecting => self.fold(Msg::Connecting),
            Connection::Lagging(since) => self.fold(Msg::Lagging(since)),
            Connection::Lost(lost) => self.fold(Msg::LinkLost(lost)),
            Connection::Live(view) => {
                self.record(|recorder| recorder.note_view(&view));
                let cmds = guarded(|| show(&mut self.model, view));
                self.execute_all(cmds)
            }
        }
    }

    fn lost(&self, why: &str) -> Msg {
        Msg::LinkLost(Lost::new(self.clock.now().wall, why))
    }

    fn show_resources(&mut self) {
        if self.model.show_resources(&self.resources.borrow()) {
            let resources = self.model.resources.clone();
            self.record(|recorder| recorder.note_resources(resources));
        }
    }

    /// Writes to the recording. A write error stops the recording but not the console.
    fn record(&mut self, write: impl FnOnce(&mut Recorder) -> io::Result<()>) {
        let Some(recorder) = &mut self.recorder else { return };
        if let Err(error) = write(recorder) {
            tracing::warn!(%error, "cannot write the console recording; recording stopped");
            self.recorder = None;
        }
    }

    fn fold(&mut self, msg: Msg) -> Result<Option<Farewell>, ConsoleError> {
        self.record(|recorder| recorder.note(&msg));
        let cmds = guarded(|| update(&mut self.model, msg));
        self.execute_all(cmds)
    }

    fn execute_all(&mut self, cmds: Vec<Cmd>) -> Result<Option<Farewell>, ConsoleError> {
        for cmd in cmds {
            if let Some(exit) = self.execute(cmd)? {
                return Ok(Some(exit));
            }
        }
        Ok(None)
    }

    fn execute(&mut self, cmd: Cmd) -> Result<Option<Farewell>, ConsoleError> {
        match cmd {
            Cmd::Plan { id, edit } => match &self.model.last_edit {
                Some(whole @ (Edit::Restore { .. } | Edit::Hosts { .. })) => {
                    self.tools.plan(id, whole.clone());
                }
                _ => self.send(Request { id, ask: Ask::Plan(edit) }),
            },
            Cmd::Apply(confirmed) => {
                if let Some(unsent) = self.tools.apply(confirmed) {
                    self.send(unsent.into_request());
                }
            }
            Cmd::Survey { id, subject } => {
                self.send(Request { id, ask: Ask::Release { subject, confirm: None } });
            }
            Cmd::Release(confirmed) => self.send(confirmed.into_request()),
            Cmd::Operations { id } => self.send(Request { id, ask: Ask::Operations }),
            Cmd::Explain { id, subject } => {
                self.send(Request { id, ask: Ask::Explain(subject) });
            }
            Cmd::WriteBack { id, counts } => {
                self.send(Request { id, ask: Ask::WriteBack(counts) });
            }
            Cmd::Copy(text) => Screen::copy(&text)?,
            Cmd::Save { stem, parts } => {
                let saved = files::write(&stem, &parts).map_err(|error| error.to_string());
                return self.fold(Msg::Saved(saved));
            }
            Cmd::Reconnect => self.link.again.notify_one(),
            Cmd::Redraw => {
                self.screen.clear()?;
                self.urgent = true;
                self.model.mark_dirty();
            }
            Cmd::Suspend => {
                Screen::leave()?;
                Signals::suspend()?;
            }
            Cmd::Quit(exit) => return Ok(Some(exit)),
        }
        Ok(None)
    }

    /// Sends a request. A closed channel counts as a lost connection.
    fn send(&mut self, request: Request) {
        if self.link.requests.send(request).is_err() {
            let msg = self.lost("the connection was closed");
            self.fold_quietly(msg);
        }
    }

    fn fold_quietly(&mut self, msg: Msg) {
        self.record(|recorder| recorder.note(&msg));
        let cmds = guarded(|| update(&mut self.model, msg));
        debug_assert!(cmds.is_empty(), "this message must not produce commands");
    }

    /// Draws if needed: immediately after keys, resizes and replies, otherwise at most once per
    /// `FRAME`.
    fn paint(&mut self) -> Result<(), ConsoleError> {
        let due = self.painted.is_none_or(|at| at.elapsed() >= FRAME);
        let urgent = std::mem::take(&mut self.urgent);
        if !(urgent || due) || !self.model.take_dirty() {
            return Ok(());
        }
        let (screen, model) = (&mut self.screen, &self.model);
        Screen::mouse(model.takes_mouse())?;
        let (begun, sent) = (Instant::now(), Screen::sent());
        guarded(|| screen.paint(|frame| tui_view::draw(model, frame)))?;
        self.painted = Some(Instant::now());
        let now = self.clock.now();
        self.fold(Msg::Painted(now))?;
        if self.model.perf.is_some() {
            let micros = u64::try_from(begun.elapsed().as_micros()).unwrap_or(u64::MAX);
            let (keys, replies) = (self.input.len(), self.link.replies.len());
            let bytes = Screen::sent().saturating_sub(sent);
            self.fold_quietly(Msg::Perf(Perf { micros, bytes, keys, replies }));
        }
        Ok(())
    }
}
