//! The agent's main loop: joins the driver, starts the workload and supervises it until it exits.
//!
//! The workload starts only after the driver has accepted the agent, so it never runs under an
//! invalid token. From then on, losing the connection or the driver does not stop it.

use std::{ffi::OsString, io, time::Duration};

use executor_os::descendants::{DAEMONIZED, adopt_orphans, descendants};
use executor_util::task::SpawnBoxed as _;
use reconciler_model::{desired::ProbeOptions, effect::ExitStatus, observed::SessionStage};
use rustix::process::{Signal, getpid, kill_process};
use tokio::{
    signal::unix::{Signal as Signals, SignalKind, signal},
    sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel},
    task::JoinSet,
    time::{Instant, interval, sleep_until},
};

use super::{
    children::{Children, Group},
    connection::{Connection, Event},
    options::Options,
    protocol::{FromAgent, ProbeRequest, ToAgent, Welcome},
    settings::{LocalNode, Settings},
    workload::{Probes, Workload},
};

/// How often new output is sent to the driver.
const TAIL_PERIOD: Duration = Duration::from_secs(2);
/// The grace period before SIGKILL, until the driver sends one.
const GRACE_DEFAULT: Duration = Duration::from_secs(10);
/// Caps the grace period, so that adding it to an `Instant` cannot overflow.
const GRACE_MAX: Duration = Duration::from_hours(24);
/// How long the agent waits for a driver to acknowledge the workload's exit. It covers a weekend.
const EXIT_WAIT: Duration = Duration::from_hours(72);
/// The same wait after a stop signal, whose sender is waiting for the agent to exit.
const EXIT_WAIT_STOPPED: Duration = Duration::from_secs(1);

/// The grace period for the processes that outlive a workload that exited by itself.
const LEFTOVER_GRACE: Duration = Duration::from_secs(1);
/// How often they are checked, and how long they may take to exit after SIGKILL.
const LEFTOVER_POLL: Duration = Duration::from_millis(10);
const KILL_WAIT: Duration = Duration::from_secs(5);

/// Why the agent exited.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ended {
    /// The workload exited with this status.
    Exited(ExitStatus),
    /// The driver rejected the agent for this reason. The workload was not started.
    Refused(String),
}

/// Why the agent could not start. The workload was not started either.
#[derive(Debug, thiserror::Error)]
pub enum AgentError {
    /// The signal handlers could not be installed.
    #[error("cannot install signal handlers")]
    Signals(#[source] io::Error),
    /// The agent could not become a child subreaper.
    #[error("cannot become the subreaper of the workload's processes")]
    Subreaper(#[source] io::Error),
}

/// Joins the driver, then runs `argv` until it exits.
///
/// Call this on a single-threaded runtime, because children are started and reaped on that thread.
///
/// # Errors
///
/// Fails if signal handling or subreaping cannot be set up. Nothing has been started by then.
pub async fn run(settings: Settings, argv: &[OsString]) -> Result<Ended, AgentError> {
    adopt_orphans().map_err(AgentError::Subreaper)?;
    let signals = SignalListener::listen().map_err(AgentError::Signals)?;
    let (sender, events) = unbounded_channel();
    let (node, options) = (settings.node.clone(), settings.options);
    let mut connection = JoinSet::new();
    connection.spawn_boxed(Connection::new(settings, sender).run());
    let agent = Agent {
        signals,
        events,
        node,
        options,
        children: Children::default(),
        probes: Probes::default(),
        driver: None,
        reports: Reports::default(),
        grace: GRACE_DEFAULT,
        stop: None,
    };
    Ok(agent.run(argv).await)
}

/// The signals that the agent handles.
struct SignalListener {
    child: Signals,
    /// TERM, INT and QUIT, which stop the workload.
    stop: [Signals; 3],
    /// HUP, USR1 and USR2, which are forwarded to it.
    forward: [Signals; 3],
}

/// A received signal.
#[derive(Clone, Copy, Debug)]
enum Received {
    Child,
    Stop(Signal),
    Forward(Signal),
}

impl SignalListener {
    fn listen() -> io::Result<Self> {
        Ok(Self {
            child: signal(SignalKind::child())?,
            stop: [
                signal(SignalKind::terminate())?,
                signal(SignalKind::interrupt())?,
                signal(SignalKind::quit())?,
            ],
            forward: [
                signal(SignalKind::hangup())?,
                signal(SignalKind::user_defined1())?,
                signal(SignalKind::user_defined2())?,
            ],
        })
    }

    async fn next(&mut self) -> Received {
        let ([s0, s1, s2], [p0, p1, p2]) = (&mut self.stop, &mut self.forward);
        tokio::select! {
            _ = self.child.recv() => Received::Child,
            _ = s0.recv() => Received::Stop(Signal::TERM),
            _ = s1.recv() => Received::Stop(Signal::INT),
            _ = s2.recv() => Received::Stop(Signal::QUIT),
            _ = p0.recv() => Received::Forward(Signal::HUP),
            _ = p1.recv() => Received::Forward(Signal::USR1),
            _ = p2.recv() => Received::Forward(Signal::USR2),
        }
    }
}

/// The latest reports, kept so that they can be resent after a reconnect.
#[derive(Default)]
struct Reports {
    seq: u64,
    stage: Option<FromAgent>,
    exit: Option<FromAgent>,
}

impl Reports {
    fn next(&mut self) -> u64 {
        self.seq = self.seq.saturating_add(1);
        self.seq
    }

    fn stage(&mut self, stage: SessionStage) {
        let seq = self.next();
        self.stage = Some(FromAgent::Stage { seq, stage, line: None });
    }
}

/// The state of a running agent.
struct Agent {
    signals: SignalListener,
    events: UnboundedReceiver<Event>,
    node: LocalNode,
    options: Options,
    children: Children,
    probes: Probes,
    /// Sends to the driver. `None` while disconnected.
    driver: Option<UnboundedSender<FromAgent>>,
    reports: Reports,
    grace: Duration,
    /// When a stop signal arrived.
    stop: Option<Instant>,
}

impl Agent {
    async fn run(mut self, argv: &[OsString]) -> Ended {
        if let Some(ended) = self.join().await {
            return ended;
        }
        self.report(SessionStage::SwactorStarting);
        let (status, tail) =
            match Workload::start(&mut self.children, argv, self.options.open_stdin) {
                Ok(mut workload) => {
                    self.report(SessionStage::Converged);
                    let status = self.supervise(&mut workload).await;
                    let had_leftovers = self.stop_leftovers(workload.group).await;
                    let mut tail = workload.final_output().await;
                    if had_leftovers && status == ExitStatus::Code(0) {
                        tail = format!("{tail}\n{DAEMONIZED}");
                    }
                    (status, tail)
                }
                Err(error) => {
                    let program =
                        argv.first().map_or_else(String::new, |p| p.display().to_string());
                    let text = format!("cannot start {program}: {error}");
                    tracing::error!("{text}");
                    (ExitStatus::Code(127), text)
                }
            };
        let seq = self.reports.next();
        self.reports.exit = Some(FromAgent::Exit { seq, status: status.clone(), tail });
        self.report_exit().await;
        Ended::Exited(status)
    }

    /// Waits until the driver accepts the agent. Returns `Some` if the agent must exit instead.
    async fn join(&mut self) -> Option<Ended> {
        loop {
            tokio::select! {
                received = self.signals.next() => match received {
                    Received::Child => self.children.reap(),
                    Received::Stop(signal) => {
                        return Some(Ended::Exited(ExitStatus::Signal(signal.as_raw())));
                    }
                    Received::Forward(_) => {}
                },
                Some(event) = self.events.recv() => match event {
                    Event::Up { welcome, to } => {
                        self.connected(&welcome, to);
                        return None;
                    }
                    Event::Refused(why) => return Some(Ended::Refused(why)),
                    Event::Frame(_) | Event::Probe(_) | Event::Down => {}
                },
            }
        }
    }

    /// Supervises the workload until it exits.
    async fn supervise(&mut self, workload: &mut Workload) -> ExitStatus {
        let (mut tails, mut is_killed) = (interval(TAIL_PERIOD), false);
        loop {
            let kill_at = self.stop.map(|at| at + self.grace).filter(|_| !is_killed);
            tokio::select! {
                // Reap exited children before starting anything else.
                biased;
                received = self.signals.next() => match received {
                    Received::Child => self.children.reap(),
                    Received::Stop(signal) => {
                        self.stop.get_or_insert_with(Instant::now);
                        let signal = if signal == Signal::TERM { self.options.stop_signal } else { signal };
                        workload.group.signal_to(self.options.main_only, signal);
                        // A suspended process would not handle the signal.
                        workload.group.signal(Signal::CONT);
                    }
                    Received::Forward(signal) => workload.group.signal(signal),
                },
                ended = &mut workload.end => return ended.unwrap_or(ExitStatus::Unknown),
                () = sleep_until(kill_at.unwrap_or_else(Instant::now)), if kill_at.is_some() => {
                    workload.group.signal(Signal::KILL);
                    is_killed = true;
                }
                Some(event) = self.events.recv() => self.handle_event(event),
                (id, answer) = self.probes.next() => self.send(FromAgent::Answer { id, answer }),
                _ = tails.tick() => if self.driver.is_some() && let Some(text) = workload.new_output() {
                    let seq = self.reports.next();
                    self.send(FromAgent::Tail { seq, text });
                },
            }
        }
    }

    /// Stops the processes that outlived the workload; returns true if there were any.
    ///
    /// On Linux the agent adopts them, so all are below it. Elsewhere the provider stops the orphans.
    async fn stop_leftovers(&mut self, group: Group) -> bool {
        // Running probes are below it too, and would pass for leftovers.
        let is_certain = self.children.is_idle();
        self.children.reap();
        let found = descendants(getpid());
        let deadline =
            self.stop.map_or_else(|| Instant::now() + LEFTOVER_GRACE, |at| at + self.grace);
        let got_sigterm = self.stop.is_some()
            && !self.options.main_only
            && self.options.stop_signal == Signal::TERM;
        for pid in found.iter().filter(|pid| !(got_sigterm && group.contains(**pid))) {
            kill_process(*pid, Signal::TERM).unwrap_or_default();
        }
        let mut left = found.clone();
        while !left.is_empty() && Instant::now() < deadline + KILL_WAIT {
            if Instant::now() >= deadline {
                for pid in left {
                    kill_process(pid, Signal::KILL).unwrap_or_default();
                }
            }
            sleep_until(Instant::now() + LEFTOVER_POLL).await;
            self.children.reap();
            left = descendants(getpid());
        }
        is_certain && !found.is_empty()
    }

    /// Reports the exit, and waits for the driver's acknowledgement or a timeout.
    async fn report_exit(&mut self) {
        self.resend();
        let started = Instant::now();
        loop {
            let wait = if self.stop.is_some() { EXIT_WAIT_STOPPED } else { EXIT_WAIT };
            tokio::select! {
                received = self.signals.next() => match received {
                    Received::Child => self.children.reap(),
                    Received::Stop(_) => self.stop = Some(Instant::now()),
                    Received::Forward(_) => {}
                },
                () = sleep_until(started + wait) => return,
                event = self.events.recv() => match event {
                    // A rejection means that the attempt is over, so no acknowledgement will come.
                    Some(Event::Frame(ToAgent::Taken) | Event::Refused(_)) | None => return,
                    Some(event) => self.handle_event(event),
                },
            }
        }
    }

    fn handle_event(&mut self, event: Event) {
        match event {
            Event::Up { welcome, to } => {
                self.connected(&welcome, to);
                self.resend();
            }
            Event::Frame(ToAgent::Ask { id, check, timeout_ms }) => {
                let request = ProbeRequest::new(id, check, ProbeOptions::default(), timeout_ms);
                self.probes.start(&mut self.children, &self.node, request);
            }
            Event::Probe(request) => self.probes.start(&mut self.children, &self.node, request),
            Event::Down => self.driver = None,
            // Only the provider stops a running workload. A rejected agent leaves it running.
            Event::Refused(why) => {
                tracing::warn!(why, "the driver rejected the agent; the workload keeps running");
            }
            Event::Frame(
                ToAgent::Welcome(_) | ToAgent::Refused { .. } | ToAgent::Beat | ToAgent::Taken,
            ) => {}
        }
    }

    fn connected(&mut self, welcome: &Welcome, to: UnboundedSender<FromAgent>) {
        self.driver = Some(to);
        self.grace = Duration::from_millis(welcome.grace_ms).min(GRACE_MAX);
    }

    /// Reports a new stage.
    fn report(&mut self, stage: SessionStage) {
        self.reports.stage(stage);
        self.resend();
    }

    /// Resends the latest stage and the exit, if any.
    fn resend(&mut self) {
        let known = [self.reports.stage.clone(), self.reports.exit.clone()];
        known.into_iter().flatten().for_each(|report| self.send(report));
    }

    /// Sends a frame if connected. Anything essential is resent after a reconnect.
    fn send(&self, frame: FromAgent) {
        if let Some(driver) = &self.driver {
            drop(driver.send(frame));
        }
    }
}
