//! The driver that `up -d` and `up --logs` start, and `levelhead driver -d` and `--stop`.

use std::{
    fs::{File, OpenOptions},
    io,
    os::unix::fs::OpenOptionsExt as _,
    time::Duration,
};

use clap::Args;
use driver::{Handle, StartMode, StopReason, view::RunState};

use crate::cli::{
    commands::repair::provider,
    output::{
        exit::{Exit, Failure, Outcome, chain},
        print,
    },
    session::{
        background::{
            control::{BackgroundDriver, Request, Requests},
            launcher::Launcher,
        },
        context::Context,
        logging,
        signals::{StopSignals, exit_of},
    },
};

#[derive(Clone, Copy, Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a separate flag")]
pub(crate) struct BackgroundFlags {
    /// Start the driver in the background, unless one is running already.
    #[arg(short = 'd', long, conflicts_with_all = ["listen", "log_format"])]
    pub(crate) background: bool,
    /// Stop the background driver. The nodes keep running.
    #[arg(long, conflicts_with_all = ["listen", "pace", "log_format", "background"])]
    pub(crate) stop: bool,
    /// Run as the driver of the command that holds the other end of stdin.
    #[arg(long, hide = true)]
    pub(crate) launched: bool,
    /// Change nothing until a plan is confirmed.
    #[arg(long, hide = true, requires = "launched")]
    pub(crate) await_plan: bool,
    /// Exit when stdin closes.
    #[arg(long, hide = true, requires = "launched")]
    tied: bool,
}

/// Supervises the run in a session of its own, so that it outlives the terminal.
pub(crate) async fn run(context: &Context, flags: BackgroundFlags, pace: Duration) -> Outcome {
    let failed = |error| Failure::internal("cannot move to the background", &error);
    rustix::process::setsid().map_err(|error| failed(io::Error::from(error)))?;
    let _guard = logging::start(&context.paths, None)?;
    let mut stops = StopSignals::listen()?;
    provider::check(context).await?;
    let begin = if flags.await_plan { StartMode::Waiting } else { StartMode::Driving };
    let driver = context.take(begin, pace)?;
    let driver = driver.watching(context.file.clone(), context.config.inputs.clone());
    let mut requests = Requests::listen(&context.paths).map_err(failed)?;
    redirect_stderr(context).map_err(failed)?;
    tracing::info!(run = %context.loaded.shape.run, "supervising the run in the background");
    let handle = driver.handle();
    let stopping = async {
        let reason = tokio::select! {
            reason = stops.requested() => reason,
            () = until_unwanted(&handle, &mut requests, flags.tied) => StopReason::Done,
        };
        tracing::info!(?reason, "shutting down; the nodes keep running");
        handle.stop(reason);
        std::future::pending().await
    };
    let ended = tokio::select! {
        ended = Box::pin(driver.run()) => ended,
        never = stopping => never,
    };
    let ended = ended.inspect_err(|error| tracing::error!("{}", chain(error)))?;
    Ok(exit_of(ended.reason))
}

/// Sends panics and the final error to a file, since `up` will no longer read them.
fn redirect_stderr(context: &Context) -> io::Result<()> {
    let path = context.paths.logs().join("background.stderr");
    let file = OpenOptions::new().create(true).append(true).mode(0o600).open(path)?;
    Ok(rustix::stdio::dup2_stderr(file)?)
}

/// Resolves when the driver should exit.
async fn until_unwanted(handle: &Handle, requests: &mut Requests, mut is_tied: bool) {
    let mut published = handle.published();
    let mut parent = Box::pin(async {
        drop(tokio::io::copy(&mut tokio::io::stdin(), &mut tokio::io::sink()).await);
    });
    let (mut has_parent, mut is_going_down) = (true, false);
    loop {
        // After a ping, the snapshot includes every change that a client was told about.
        tokio::select! {
            biased;
            request = requests.next() => match request {
                Some(Request::Stop) => return,
                Some(Request::StopWhenDown) => is_going_down = handle.ping().await.is_ok(),
                Some(Request::Stay) => is_tied = false,
                None => {}
            },
            () = &mut parent, if has_parent => {
                if is_tied || handle.ping().await.is_err() || !published.borrow().is_driving() {
                    return;
                }
                has_parent = false;
                drop(File::create("/dev/null").map(rustix::stdio::dup2_stdout));
            }
            Ok(()) = published.changed(), if is_going_down => {}
        }
        if is_going_down {
            let latest = published.borrow_and_update().clone();
            is_going_down = latest.standing().want == 0;
            if is_going_down && latest.state() == RunState::Converged {
                return;
            }
        }
    }
}

/// Starts a background driver without applying the file first.
pub(crate) async fn start(context: &Context, pace: Duration) -> Outcome {
    let launcher = Launcher::new(false);
    let (_link, pid) = launcher.connect_lasting(context, pace).await?;
    announce(context, pid);
    launcher.release().await;
    if context.global.json {
        print::json(&serde_json::json!({ "pid": pid }))?;
    }
    Ok(Exit::Done)
}

/// Reports the driver, and keeps it running if `up --logs` started it.
pub(crate) fn announce(context: &Context, pid: u32) {
    if BackgroundDriver::find(&context.paths).is_some_and(|driver| driver.send(Request::Stay)) {
        print::note(format!(
            "supervised in the background by process {pid}, until `down` or `driver --stop`"
        ));
    } else {
        print::note(format!("supervised by the driver that was already running, process {pid}"));
    }
}

/// Stops the background driver of a run that is down, or has it stop once the run is.
pub(crate) async fn stop_after_down(context: &Context, waits: bool) -> Result<(), Failure> {
    let found = BackgroundDriver::find(&context.paths).filter(|_| context.remote.is_none());
    let Some(driver) = found else { return Ok(()) };
    let view = context.query_driver(async |link| link.view(None).await).await?;
    let Some(Ok(view)) = view else { return Ok(()) };
    if view.want > 0 {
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
pub(crate) async fn stop(context: &Context) -> Outcome {
    let found = BackgroundDriver::find(&context.paths);
    if let Some(driver) = &found {
        driver.stop(Request::Stop).await?;
        print::note("stopped the background driver; the nodes keep running but are not supervised");
        print::note(format!("next: {}", context.supervise_command()));
    } else if context.is_driven()? {
        return Err(other_driver(context).await);
    } else {
        print::note("no driver is running");
    }
    if context.global.json {
        print::json(&serde_json::json!({ "stopped": found.is_some() }))?;
    }
    Ok(Exit::Done)
}

/// The refusal to replace or stop a driver that is not a background driver.
pub(crate) async fn other_driver(context: &Context) -> Failure {
    let view = context.query_driver(async |link| link.view(None).await).await;
    let pid = view.ok().flatten().and_then(|view| Some(view.ok()?.driver.as_ref()?.pid));
    let pid = pid.map_or_else(String::new, |pid| format!(" (process {pid})"));
    let text = format!("the run's driver{pid} is not a background driver; nothing was changed");
    Failure::new(Exit::Refused, text)
        .hint("stop it where it was started: with Ctrl-C in its terminal, or with systemctl")
}
