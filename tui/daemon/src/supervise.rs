//! `levelhead driver`: supervises the run without a screen until SIGINT, SIGTERM or SIGHUP. It
//! behaves the same in a terminal and under systemd.

use std::{sync::Arc, time::Duration};

use driver_api::{Listen, ListenError, ListenFiles};
use driver_controller::{Snapshot, StartMode};
use driver_mailbox::{handle::Handle, message::StopReason};
use driver_runtime::{Driver, Role};
use executor_util::task;
use tokio::{
    sync::{mpsc, watch},
    time::Instant,
};
use tui_change::provider;
use tui_session::{
    args::values::{ListenFlags, LogFormat},
    background::{
        claim,
        control::{BackgroundDriver, Request},
    },
    context::Context,
    launchd, logging,
    output::{
        exit::{Exit, Failure, Outcome, chain},
        print,
    },
    renewal::{
        lock, restart,
        restart::{Handover, Restart},
        server::Renewals,
    },
    signals::{StopSignals, exit_of},
    systemd::{Notifier, RunSummary},
};

use super::{standby, standby::Process};

/// Interval between status updates to systemd.
const STATUS_PERIOD: Duration = Duration::from_secs(1);

/// Supervises the run, and reloads its file on change.
pub async fn run(
    context: &Context,
    pace: Duration,
    log_format: LogFormat,
    copy_logs: bool,
    listening: &ListenFlags,
) -> Outcome {
    let log_format = if context.global.json { LogFormat::Json } else { log_format };
    let mut stops = StopSignals::listen_with_hangup()?;
    let mut notifier = Notifier::from_env()
        .map_err(|error| Failure::internal("cannot use NOTIFY_SOCKET", &error))?;
    // After a failure, systemd would start it again for ever.
    if notifier.is_active()
        && let Some(text) = super::background::replacement(context)
    {
        notifier.standing_by(text);
        return Ok(exit_of(StopReason::Done));
    }
    if let Some(reason) = wait_for_room(context, &mut stops, &mut notifier).await {
        return Ok(exit_of(reason));
    }
    // launchd appends stderr to a file that nothing rotates.
    let to_stderr = if launchd::is_agent() { None } else { Some(log_format) };
    let guard = logging::start(&context.paths, &context.loaded.shape, to_stderr)?;
    if let Some(warning) = context.filesystem_warning() {
        tracing::warn!("{warning}");
    }
    tui_server::discard_ended_commands(&context.paths);
    let cluster = context.cluster()?;
    // Bind before locking the run, so that a bad listener changes nothing.
    let listen = listen(context, listening)?;
    // The user has asked for this driver, and got the one of `up` only by default.
    if let Some(left_by_up) = BackgroundDriver::find_replaceable(&context.paths) {
        tracing::info!("taking over from the background driver");
        left_by_up.stop(Request::Stop).await?;
    }
    let _claim = if cluster.is_some() { Some(claim::take(&context.paths).await?) } else { None };
    let address = listen.as_ref().and_then(|listen| listen.address().ok());
    if let Some(address) = address {
        tracing::info!(%address, "serving the control API over TLS");
    }
    let copy_logs = copy_logs.then_some(log_format);
    let mut supervisor =
        Supervisor { context, stops, notifier, listen, copy_logs, stop: None, restart: None };
    let reason = if let Some(cluster) = cluster {
        standby::run(context, cluster, address, pace, &mut supervisor).await?
    } else {
        provider::check_before_driving(context).await?;
        let is_awaited = Handover::inherited().is_none() && lock::is_plan_due(&context.paths);
        let begin = if is_awaited { StartMode::Waiting } else { Handover::start_mode() };
        let driver = restart::take(context, begin, pace).await?;
        Box::pin(supervisor.drive(context.watching(driver))).await?
    };
    let Some(restart) = supervisor.restart else { return Ok(exit_of(reason)) };
    drop(guard);
    Err(restart.execute())
}

/// Waits until the disk has room. Returns the reason if the driver is stopped before that.
async fn wait_for_room(
    context: &Context,
    stops: &mut StopSignals,
    notifier: &mut Notifier,
) -> Option<StopReason> {
    if context.lacks_room() {
        print::note(standby::waiting_for_room(context));
    }
    while context.lacks_room() {
        notifier.standing_by(standby::waiting_for_room(context));
        notifier.alive();
        if let Ok(reason) = tokio::time::timeout(standby::ROOM_PERIOD, stops.requested()).await {
            return Some(reason);
        }
    }
    None
}

/// The state of a foreground driver that lasts from one term to the next.
struct Supervisor<'a> {
    context: &'a Context,
    stops: StopSignals,
    notifier: Notifier,
    listen: Option<Listen>,
    /// The format in which the output of nodes is copied to stdout, if it is.
    copy_logs: Option<LogFormat>,
    /// Set once a signal has arrived, or a restart is due.
    stop: Option<StopReason>,
    /// Set if the driver stops in order to be renewed.
    restart: Option<Restart>,
}

impl Supervisor<'_> {
    fn period(&self) -> Duration {
        self.notifier.period().map_or(STATUS_PERIOD, |period| period.min(STATUS_PERIOD))
    }

    fn note_stop(&mut self, reason: StopReason) -> StopReason {
        tracing::info!(?reason, "shutting down; the nodes keep running");
        self.notifier.stopping();
        self.restart = None;
        *self.stop.insert(reason)
    }

    /// Stops the driver, and before it the nodes on this machine if systemd is shutting down.
    async fn stop_driver(&mut self, handle: &Handle, reason: StopReason) {
        if self.notifier.join_shutdown().await {
            self.stop = Some(reason);
            self.restart = None;
            handle.stop_with_machine();
        } else {
            handle.stop(self.note_stop(reason));
        }
    }

    /// The service manager is not told, because the process stays.
    fn note_restart(&mut self, restart: Restart) -> StopReason {
        tracing::info!("restarting for `up`; the nodes keep running");
        self.restart = Some(restart);
        *self.stop.insert(StopReason::Done)
    }

    /// Adds the network listener and the copy of the nodes' output.
    fn equip(&self, driver: Driver) -> Result<Driver, Failure> {
        if let Some(format) = self.copy_logs {
            spawn_log_copy(driver.handle(), format);
        }
        let Some(listen) = self.listener()? else { return Ok(driver) };
        Ok(driver.listening(listen))
    }
}

impl Process for Supervisor<'_> {
    async fn idle(&mut self, mut role: watch::Receiver<Role>) -> Result<StopReason, Failure> {
        let mut ticks = tokio::time::interval(self.period());
        loop {
            tokio::select! {
                reason = self.stops.requested() => return Ok(self.note_stop(reason)),
                Ok(()) = role.changed() => {}
                _ = ticks.tick(), if self.notifier.is_active() => self.notifier.alive(),
            }
            if let Some(text) = standby::describe(&role.borrow()) {
                self.notifier.standing_by(text);
            }
        }
    }

    async fn drive(&mut self, driver: Driver) -> Result<StopReason, Failure> {
        let (context, driver) = (self.context, self.equip(driver)?);
        let handle = driver.handle();
        tracing::info!(run = %context.loaded.shape.run, state = %context.paths.dir().display(), "supervising the run");
        let renewals = Renewals::listen(context, false);
        let mut renewed = Box::pin(renewals.until_restart(&handle));
        let early_end = driver.early_end();
        let mut driving = Box::pin(driver.run());
        let mut published = handle.published();
        let mut next = Instant::now() + self.period();
        let mut is_ready = false;
        let (pong_tx, mut pong_rx) = mpsc::channel(1);
        let ended = loop {
            tokio::select! {
                ended = &mut driving => break ended?,
                reason = self.stops.requested() => self.stop_driver(&handle, reason).await,
                due = &mut renewed, if self.stop.is_none() => handle.stop(self.note_restart(due)),
                // A summary costs as much as a full view, so compute it only if systemd is listening.
                Ok(()) = published.changed(), if !is_ready && self.notifier.is_active() => {
                    let latest = published.borrow_and_update().clone();
                    if latest.has_observed() {
                        is_ready = true;
                        self.notifier.ready(summary(&latest));
                    }
                }
                Some(()) = pong_rx.recv() => self.notifier.alive(),
                () = tokio::time::sleep_until(next), if self.notifier.is_active() => {
                    next = Instant::now() + self.period();
                    ping_event_loop(handle.clone(), pong_tx.clone());
                    if is_ready {
                        self.notifier.status(summary(&published.borrow().clone()));
                    }
                }
            }
        };
        if ended.unfinished > 0 {
            tracing::warn!(
                n = ended.unfinished,
                "provider calls were still in flight; the next driver will check their outcome"
            );
        }
        if self.stop.is_none() {
            self.restart = Restart::after(context, early_end.get())?;
        }
        Ok(self.stop.unwrap_or(ended.reason))
    }

    fn listener(&self) -> Result<Option<Listen>, Failure> {
        let listen = self.listen.as_ref().map(Listen::try_clone).transpose();
        listen.map_err(|error| Failure::internal("cannot serve the control API", &error))
    }

    fn stop_reason(&self) -> Option<StopReason> {
        self.stop
    }
}

/// Copies the output of nodes to stdout until the driver stops.
fn spawn_log_copy(handle: Handle, format: LogFormat) {
    let json = matches!(format, LogFormat::Json);
    let copy =
        tui_inspect::logs::copy_from_now(driver_client::DriverClient::Embedded(handle), json);
    drop(task::spawn(async move {
        if let Err(failure) = copy.await {
            tracing::warn!(error = failure.message, "cannot copy the output of nodes");
        }
    }));
}

/// Pings the event loop, so that a hung loop stops feeding the watchdog.
fn ping_event_loop(handle: Handle, pong_tx: mpsc::Sender<()>) {
    drop(task::spawn(async move {
        if handle.ping().await.is_ok() {
            // If the channel is full, a pong is already pending.
            pong_tx.try_send(()).unwrap_or_default();
        }
    }));
}

fn summary(published: &Arc<Snapshot>) -> RunSummary {
    let standing = published.standing();
    RunSummary {
        state: published.state(),
        counts: (standing.ready, standing.want, standing.held),
        retry: published.retry_in(driver_controller::system_clock()()),
    }
}

/// Binds the TLS listener, if `--listen` was given.
fn listen(context: &Context, listening: &ListenFlags) -> Result<Option<Listen>, Failure> {
    let (Some(address), Some(cert), Some(key)) =
        (listening.listen, listening.tls_cert.clone(), listening.tls_key.clone())
    else {
        return Ok(None);
    };
    let files = ListenFiles { cert, key, client_ca: listening.client_ca.clone() };
    Listen::bind(address, &files, &context.paths).map(Some).map_err(|error| {
        let failure = |exit| Failure::new(exit, chain(&error));
        match &error {
            ListenError::Nobody => failure(Exit::Refused)
                .hint("create a token with `levelhead token add NAME`, or pass --client-ca FILE"),
            ListenError::OpenKey { path } => {
                failure(Exit::Refused).hint(format!("chmod 600 {}", path.display()))
            }
            ListenError::Bind { .. } => failure(Exit::Unavailable),
            ListenError::Tokens(error) => tui_session::token_error::failure(error),
            ListenError::Pem { .. } | ListenError::Tls(_) | ListenError::Verifier(_) => {
                failure(Exit::Invalid)
            }
        }
    })
}
