//! The driver that `up` and `dev` start, and `levelhead driver -d` and `--stop`.

use std::{
    fs::{File, OpenOptions},
    io,
    os::unix::fs::OpenOptionsExt as _,
    time::Duration,
};

use clap::Args;
use driver_controller::StartMode;
use driver_mailbox::{handle::Handle, message::StopReason};
use driver_protocol::RunState;
use driver_runtime::{Driver, HandedOver, Role};
use tokio::sync::watch;
use tui_change::provider;
use tui_session::{
    background::{
        claim,
        control::{BackgroundDriver, Request, Requests, other_driver, stop_hint},
        launcher::{Launcher, Starter},
    },
    context::Context,
    logging,
    output::{
        exit::{Exit, Failure, Outcome, chain},
        print,
    },
    renewal::{
        restart::{self, Handover, Restart},
        server::Renewals,
    },
    signals::{StopSignals, exit_of},
};

use super::standby::{self, Process};

#[derive(Clone, Copy, Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a separate flag")]
pub struct BackgroundFlags {
    /// Start the driver in the background, unless one is running already.
    #[arg(short = 'd', long, conflicts_with_all = ["listen"])]
    pub background: bool,
    /// Stop the background driver. The nodes keep running.
    #[arg(long, conflicts_with_all = ["listen", "pace", "background"])]
    pub stop: bool,
    /// Ask the leader of a run in etcd to hand over to a standby, and to stand by itself.
    #[arg(long, conflicts_with_all = ["listen", "pace", "logs", "background", "stop"])]
    pub hand_over: bool,
    /// Run as the driver of the command that holds the other end of stdin.
    #[arg(long, hide = true)]
    pub launched: bool,
    /// Change nothing until a plan is confirmed.
    #[arg(long, hide = true, requires = "launched")]
    await_plan: bool,
    /// Exit when stdin closes.
    #[arg(long, hide = true, requires = "launched")]
    tied: bool,
    /// Apply a saved file only if it says `confirm = "auto"`.
    #[arg(long, hide = true, requires = "launched")]
    of_change: bool,
    /// Start as a standby if another driver leads, or if the disk is full.
    #[arg(long, hide = true, requires = "launched")]
    may_stand_by: bool,
}

impl BackgroundFlags {
    /// True if the driver waits for the plan of the command that has launched it.
    pub fn awaits_first_plan(self) -> bool {
        self.await_plan && Handover::inherited().is_none()
    }
}

/// Supervises the run in a session of its own, so that it outlives the terminal.
pub async fn run(context: &Context, flags: BackgroundFlags, pace: Duration) -> Outcome {
    let parent = if let Some(handover) = Handover::inherited() {
        Parent { is_waiting: handover.is_tied, is_tied: handover.is_tied, wants_notice: false }
    } else {
        let failed = |error| Failure::internal("cannot move to the background", &error);
        rustix::process::setsid().map_err(|error| failed(io::Error::from(error)))?;
        Parent { is_waiting: true, is_tied: flags.tied, wants_notice: flags.may_stand_by }
    };
    let guard = logging::start(&context.paths, &context.loaded.shape, None)?;
    let stops = StopSignals::listen_with_hangup()?;
    let starter = if flags.of_change { Starter::Change } else { Starter::Driver };
    let mut process =
        Background { context, starter, stops, requests: None, parent, stop: None, restart: None };
    let reason = Box::pin(supervise(&mut process, flags, pace)).await?;
    let Some(mut restart) = process.restart else { return Ok(exit_of(reason)) };
    restart.handover.is_tied = process.parent.is_tied;
    if !process.parent.is_tied {
        process.parent.release();
    }
    drop(guard);
    Err(restart.execute())
}

async fn supervise(
    process: &mut Background<'_>,
    flags: BackgroundFlags,
    pace: Duration,
) -> Result<StopReason, Failure> {
    let (context, has_restarted) = (process.context, Handover::inherited().is_some());
    let cluster = context.cluster()?;
    let may_stand_by = flags.may_stand_by || (has_restarted && cluster.is_some());
    let needs_claim = cluster.is_some() || may_stand_by;
    let _claim = if needs_claim { Some(claim::take(&context.paths).await?) } else { None };
    if may_stand_by
        && cluster.is_none()
        && let Some(reason) = process.wait_for_room().await?
    {
        return Ok(reason);
    }
    if !may_stand_by || cluster.is_none() {
        if flags.awaits_first_plan() {
            provider::check(context).await?;
        } else {
            provider::check_before_driving(context).await?;
        }
        let begin =
            if flags.awaits_first_plan() { StartMode::Waiting } else { Handover::start_mode() };
        let driver = restart::take(context, begin, pace).await?;
        let mut driver = driver.watching(context.file.clone(), context.config.inputs.clone());
        let handed_over = HandedOver::default();
        if cluster.is_some() && !process.parent.is_tied {
            driver = driver.handing_over(context.options(begin, pace), &handed_over);
        }
        let ended = Box::pin(process.drive(driver)).await;
        // A leader that `up` has left behind stands by once it has lost its lease or its disk.
        let is_deposed = ended.as_ref().is_err_and(|it| {
            matches!(it.exit, Exit::Refused | Exit::Journal) || context.lacks_room()
        });
        let stands_by = handed_over.is_set() || (is_deposed && !process.parent.is_waiting);
        if !stands_by || cluster.is_none() || process.stop.is_some() {
            return ended;
        }
    }
    let Some(cluster) = cluster else {
        return Err(Failure::new(Exit::Usage, "only a driver of a run in etcd can stand by"));
    };
    standby::run(context, cluster, None, pace, process).await
}

/// The command that started a background driver.
struct Parent {
    /// True until it has let go of the driver.
    is_waiting: bool,
    /// True if the driver exits with it.
    is_tied: bool,
    /// True if it only waits for a line on stdout, which says that the driver has started.
    wants_notice: bool,
}

/// The state of a background driver that lasts from one term to the next.
struct Background<'a> {
    context: &'a Context,
    starter: Starter,
    stops: StopSignals,
    /// Set once the driver has started.
    requests: Option<Requests>,
    parent: Parent,
    stop: Option<StopReason>,
    /// Set if the driver has stopped in order to be renewed.
    restart: Option<Restart>,
}

impl Background<'_> {
    /// Waits until the disk has room. Returns the reason if the driver is stopped before that.
    async fn wait_for_room(&mut self) -> Result<Option<StopReason>, Failure> {
        self.settle()?;
        while self.context.lacks_room() {
            tokio::select! {
                reason = self.stops.requested() => return Ok(Some(reason)),
                request = next(&mut self.requests) => if request == Some(Request::Stop) {
                    return Ok(Some(StopReason::Done));
                },
                () = tokio::time::sleep(standby::ROOM_PERIOD) => {}
            }
        }
        Ok(None)
    }

    /// Opens the pipe for requests, and stops reporting errors to the parent.
    fn settle(&mut self) -> Result<(), Failure> {
        let failed = |error| Failure::internal("cannot move to the background", &error);
        if self.requests.is_none() {
            // The driver of a server is replaced only by the steps that upgrade or move it.
            let is_replaceable = self.starter == Starter::Change
                && !self.parent.is_tied
                && !driver_config::delivered::Delivered::is_in(&self.context.base_dir());
            let requests = Requests::listen(&self.context.paths, is_replaceable);
            self.requests = Some(requests.map_err(failed)?);
            redirect_stderr(self.context).map_err(failed)?;
        }
        if std::mem::take(&mut self.parent.wants_notice) {
            print::raw(b"started\n");
            self.parent.release();
        }
        Ok(())
    }
}

impl Parent {
    fn release(&mut self) {
        self.is_waiting = false;
        drop(File::create("/dev/null").map(rustix::stdio::dup2_stdout));
    }
}

impl Process for Background<'_> {
    async fn idle(&mut self, mut role: watch::Receiver<Role>) -> Result<StopReason, Failure> {
        loop {
            if *role.borrow_and_update() != Role::Joining {
                self.settle()?;
            }
            tokio::select! {
                reason = self.stops.requested() => return Ok(reason),
                request = next(&mut self.requests) => if request == Some(Request::Stop) {
                    return Ok(StopReason::Done);
                },
                Ok(()) = role.changed() => {}
            }
        }
    }

    async fn drive(&mut self, driver: Driver) -> Result<StopReason, Failure> {
        self.settle()?;
        let Self { context, starter, stops, requests, parent, stop, restart } = self;
        let driver = match starter {
            Starter::Driver => driver,
            Starter::Change => driver.following_only_if_auto(),
        };

        tracing::info!(run = %context.loaded.shape.run, "supervising the run in the background");
        let (handle, renewals) = (driver.handle(), Renewals::listen(context, true));
        let early_end = driver.early_end();
        let stopping = async {
            let reason = tokio::select! {
                reason = stops.requested() => reason,
                () = until_unwanted(&handle, requests, parent) => StopReason::Done,
                due = renewals.until_restart(&handle) => {
                    *restart = Some(due);
                    StopReason::Done
                }
            };
            tracing::info!(
                ?reason,
                restarts = restart.is_some(),
                "shutting down; the nodes keep running"
            );
            handle.stop(*stop.insert(reason));
            *stop = Some(stops.requested().await);
            *restart = None;
            std::future::pending().await
        };
        let ended = tokio::select! {
            ended = Box::pin(driver.run()) => ended,
            never = stopping => never,
        };
        if stop.is_none() {
            *restart = Restart::after(context, early_end.get())?;
        }
        Ok(ended.inspect_err(|error| tracing::error!("{}", chain(error)))?.reason)
    }

    fn stop_reason(&self) -> Option<StopReason> {
        self.stop
    }
}

/// The next request, once the pipe is open. It is cancel safe.
async fn next(requests: &mut Option<Requests>) -> Option<Request> {
    let Some(requests) = requests else { return std::future::pending().await };
    requests.next().await
}

/// Sends panics and the final error to a file, since `up` will no longer read them.
fn redirect_stderr(context: &Context) -> io::Result<()> {
    let path = context.paths.logs().join("background.stderr");
    let file = OpenOptions::new().create(true).append(true).mode(0o600).open(path)?;
    Ok(rustix::stdio::dup2_stderr(file)?)
}

/// Resolves when the driver should exit.
async fn until_unwanted(handle: &Handle, requests: &mut Option<Requests>, parent: &mut Parent) {
    let mut published = handle.published();
    let mut closed = Box::pin(async {
        drop(tokio::io::copy(&mut tokio::io::stdin(), &mut tokio::io::sink()).await);
    });
    let mut is_going_down = false;
    loop {
        // After a ping, the snapshot includes every change that a client was told about.
        tokio::select! {
            biased;
            request = next(requests) => match request {
                Some(Request::Stop) => return,
                Some(Request::StopWhenDown) => is_going_down = handle.ping().await.is_ok(),
                Some(Request::Stay) => parent.is_tied = false,
                None => {}
            },
            () = &mut closed, if parent.is_waiting => {
                if parent.is_tied || handle.ping().await.is_err() || !published.borrow().is_driving() {
                    return;
                }
                parent.release();
            }
            Ok(()) = published.changed(), if is_going_down => {}
        }
        if is_going_down {
            let latest = published.borrow_and_update().clone();
            is_going_down = latest.shape.groups().all(|group| group.count_on() == 0)
                && latest.shape.autoscaled().next().is_none();
            if is_going_down && latest.state() == RunState::Converged {
                return;
            }
        }
    }
}

/// Says where the run is, if this is a server that it has left.
pub(super) fn replacement(context: &Context) -> Option<String> {
    if !driver_config::delivered::Delivered::is_in(&context.base_dir()) {
        return None;
    }
    Some(format!(
        "the run has gone to {}, so no driver runs here",
        tui_session::remote_command::moved_to(&context.paths)?
    ))
}

/// Starts a background driver without applying the file first.
pub async fn start(context: &Context, starter: Starter, pace: Duration) -> Outcome {
    let launcher = Launcher::new(starter, false);
    if let Some(cluster) = context.cluster()? {
        return start_candidate(context, &cluster, &launcher, pace).await;
    }
    let pid = if context.lacks_room() {
        let pid = launcher.start_candidate(context, pace).await?;
        print::note(format!("process {pid} is {}", standby::waiting_for_room(context)));
        pid
    } else {
        let connected = launcher.connect_lasting(context, pace).await;
        if connected.is_err()
            && let Some(text) = replacement(context)
        {
            if tui_session::remote_command::current().is_some() || context.global.json {
                return Err(Failure::new(Exit::Refused, text).hint(
                    "set `[driver] host` to that server; if it is lost, repeat this command",
                ));
            }
            // cron has run this at boot.
            print::note(text);
            return Ok(Exit::Done);
        }
        let (_, pid) = connected?;
        announce(context, pid);
        launcher.release().await;
        pid
    };
    if context.global.json {
        print::json(&serde_json::json!({ "pid": pid }))?;
    }
    Ok(Exit::Done)
}

/// Starts the background driver of a run in etcd, unless this machine has one.
async fn start_candidate(
    context: &Context,
    cluster: &checkpoint::etcd::Cluster,
    launcher: &Launcher,
    pace: Duration,
) -> Outcome {
    let pid = if let Some(holder) = claim::holder(&context.paths) {
        print::note(format!("this machine already has {holder}"));
        None
    } else {
        let pid = launcher.start_candidate(context, pace).await?;
        print::note(format!(
            "process {pid} leads or stands by in the background, until `driver --stop`"
        ));
        Some(pid)
    };
    match cluster.drivers().map(|drivers| drivers.leader) {
        Ok(Some(it)) => print::note(format!("the leader is process {} on {}", it.pid, it.host)),
        Ok(None) => print::note("the run has no leader yet"),
        Err(error) => print::note(format!("warning: {error}; the driver keeps trying")),
    }
    if context.global.json {
        print::json(&serde_json::json!({ "pid": pid }))?;
    }
    Ok(Exit::Done)
}

/// Reports the driver, and keeps it running if it was tied to another command.
pub fn announce(context: &Context, pid: u32) {
    if BackgroundDriver::find(&context.paths).is_some_and(|driver| driver.send(Request::Stay)) {
        print::note(format!(
            "supervised in the background by process {pid}, until `down` or `driver --stop`"
        ));
    } else {
        print::note(format!("supervised by the driver that was already running, process {pid}"));
    }
}

/// Stops the background driver of a run that is down, or has it stop once the run is.
pub async fn stop_after_down(context: &Context, waits: bool) -> Result<(), Failure> {
    let found = BackgroundDriver::find(&context.paths).filter(|_| context.remote.is_none());
    let Some(driver) = found else { return Ok(()) };
    let view = context.query_driver(async |link| link.run_view(None).await).await?;
    let Some(Ok(view)) = view else { return Ok(()) };
    if view.has_work() {
        return Ok(());
    }
    if waits && view.state != RunState::Held {
        driver.stop(Request::StopWhenDown).await?;
        print::note("stopped the background driver");
    } else if driver.send(Request::StopWhenDown) {
        print::note("the background driver will stop once the run is down");
    }
    Ok(())
}

/// Stops the background driver, and refuses to stop any other.
pub async fn stop(context: &Context) -> Outcome {
    let found = BackgroundDriver::find(&context.paths);
    if let Some(driver) = &found {
        driver.stop(Request::Stop).await?;
        if matches!(context.cluster(), Ok(Some(_))) {
            print::note("stopped the background driver; the nodes keep running");
        } else {
            print::note(
                "stopped the background driver; the nodes keep running but are not supervised",
            );
            print::note(format!("next: {}", context.supervise_command()));
        }
    } else if context.is_driven()? {
        return Err(other_driver(context).await);
    } else if let Some(holder) = claim::holder(&context.paths) {
        let text = format!("{holder} stands by here in the foreground; nothing was changed");
        return Err(Failure::new(Exit::Refused, text).hint(stop_hint()));
    } else if context.is_in_etcd() {
        print::note("no driver is running on this machine");
    } else {
        print::note("no driver is running");
    }
    if context.global.json {
        print::json(&serde_json::json!({ "stopped": found.is_some() }))?;
    }
    Ok(Exit::Done)
}
