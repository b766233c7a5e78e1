//! Starts a driver as a separate process, in place of an embedded one.
//!
//! The driver's stdin is a pipe from this process. When it closes, the driver exits unless a plan
//! was confirmed, so a failed or killed `up` leaves nothing behind. The driver closes its stdout
//! once it has decided.

use std::{
    env,
    ffi::OsString,
    io,
    process::Stdio,
    sync::{Mutex, PoisonError},
    time::Duration,
};

use driver_api::RequestError;
use driver_client::DriverClient;
use driver_config::absolute_path;
use driver_controller::StartMode;
use driver_protocol::query;
use serde_json::Value;
use tokio::process::{Child, Command};

use crate::{
    context::Context,
    driver_gone::{DRIVERS_TRIED, is_gone},
    output::exit::{Exit, Failure},
};

const POLL_PERIOD: Duration = Duration::from_millis(10);
/// Well above the time that a graceful shutdown takes.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(15);

/// The variables that name files which a driver reads.
const FILE_VARIABLES: [&str; 6] =
    ["DOCKER_CERT_PATH", "DOCKER_CONFIG", "KUBECONFIG", "SSL_CERT_DIR", "SSL_CERT_FILE", "TMPDIR"];

/// The kind of command that starts a background driver.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Starter {
    /// `driver -d`, which asks for a driver that follows the file.
    Driver,
    /// A command that changes the run, such as `up`. Its driver applies no save by default.
    Change,
}

/// The process ID of the driver, unless it is a temporary one.
async fn lasting_pid(link: &DriverClient) -> Result<Option<u32>, RequestError> {
    let view = link.run_view(None).await?;

    // A driver that watches a file stays. So does that of another program, which may have none.
    if view.file.is_none() && link.query(query::Features).await?.is_driver_temporary {
        return Ok(None);
    }
    Ok(Some(view.driver.as_ref().map_or(0, |driver| driver.pid)))
}

/// Starts background drivers for one command.
pub struct Launcher {
    starter: Starter,
    /// True if the driver exits with this command.
    is_tied: bool,
    started: Mutex<Option<Child>>,
}

impl Launcher {
    pub const fn new(starter: Starter, is_tied: bool) -> Self {
        Self { starter, is_tied, started: Mutex::new(None) }
    }

    /// Connects to the run's driver, and starts one if there is none. The run's lock decides
    /// between commands that do so at the same time.
    pub async fn connect(
        &self,
        context: &Context,
        begin: StartMode,
        pace: Duration,
    ) -> Result<DriverClient, Failure> {
        let failed = |error| Failure::internal("cannot start the background driver", &error);
        let mut tries = 0;
        loop {
            if let Some(link) = context.attached().await? {
                return Ok(link);
            }
            tries += 1;
            let mut child =
                self.command(context, begin, pace).and_then(|mut it| it.spawn()).map_err(failed)?;
            while child.try_wait().map_err(failed)?.is_none() {
                if let Some(link) = context.attached().await? {
                    *self.started.lock().unwrap_or_else(PoisonError::into_inner) = Some(child);
                    return Ok(link);
                }
                tokio::time::sleep(POLL_PERIOD).await;
            }
            let output = child.wait_with_output().await.map_err(failed)?;
            let failure = reported(&output);
            // A refusal usually means that another command took the lock first.
            if failure.exit != Exit::Refused || tries == DRIVERS_TRIED {
                return Err(failure);
            }
        }
    }

    /// Like [`Self::connect`], but waits out the temporary driver of another command. Also returns
    /// the driver's process ID.
    pub async fn connect_lasting(
        &self,
        context: &Context,
        pace: Duration,
    ) -> Result<(DriverClient, u32), Failure> {
        loop {
            let link = self.connect(context, StartMode::Driving, pace).await?;
            match lasting_pid(&link).await {
                Ok(Some(pid)) => return Ok((link, pid)),
                Err(error) if !is_gone(&error) => return Err(error.into()),
                Ok(None) | Err(_) => tokio::time::sleep(POLL_PERIOD * 10).await,
            }
        }
    }

    /// True if this command has started the driver with the process ID `pid`.
    pub fn has_started(&self, pid: u32) -> bool {
        let started = self.started.lock().unwrap_or_else(PoisonError::into_inner);
        started.as_ref().and_then(Child::id) == Some(pid)
    }

    /// Lets go of the driver that this command started, and waits until it exits or stays.
    pub async fn release(&self) {
        let child = self.started.lock().unwrap_or_else(PoisonError::into_inner).take();
        let Some(mut child) = child else { return };
        drop(child.stdin.take());
        if let Some(mut stdout) = child.stdout.take() {
            let mut sink = tokio::io::sink();
            let closed = tokio::io::copy(&mut stdout, &mut sink);
            drop(tokio::time::timeout(RELEASE_TIMEOUT, closed).await);
        }
    }

    /// Starts a driver that may have to stand by, for a leader in etcd or for room on the disk. Waits
    /// until it has started, and returns its pid.
    pub async fn start_candidate(&self, context: &Context, pace: Duration) -> Result<u32, Failure> {
        let failed = |error| Failure::internal("cannot start the background driver", &error);
        let mut command = self.command(context, StartMode::Driving, pace).map_err(failed)?;
        let mut child = command.arg("--may-stand-by").spawn().map_err(failed)?;
        let mut ready = Vec::new();
        if let Some(mut stdout) = child.stdout.take() {
            tokio::io::copy(&mut stdout, &mut ready).await.map_err(failed)?;
        }
        if ready.is_empty() {
            return Err(reported(&child.wait_with_output().await.map_err(failed)?));
        }
        Ok(child.id().unwrap_or_default())
    }

    fn command(&self, context: &Context, begin: StartMode, pace: Duration) -> io::Result<Command> {
        let mut command = Command::new(env::current_exe()?);
        command.arg("driver").arg(absolute_path(&context.file));
        command.args(["--json", "--launched"]);
        command.args((begin == StartMode::Waiting).then_some("--await-plan"));
        command.args(self.is_tied.then_some("--tied"));
        command.args((self.starter == Starter::Change).then_some("--of-change"));
        if !pace.is_zero() {
            command.arg(format!("--pace={}ms", pace.as_millis()));
        }
        // The UUID of a new run depends on whether the directory was given.
        if let Some(dir) = &context.global.state_dir {
            command.arg("--state-dir").arg(absolute_path(dir));
        }
        let inputs = &context.config.inputs;
        for (flag, files) in [("--overlay", &inputs.overlays), ("--env-file", &inputs.env_files)] {
            for file in files {
                command.arg(flag).arg(file);
            }
        }
        // The driver must not keep the caller's directory from being unmounted.
        command.env_remove("NOTIFY_SOCKET").current_dir("/").envs(absolute_variables());
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        Ok(command)
    }
}

/// [`FILE_VARIABLES`] with paths that are valid in any working directory.
fn absolute_variables() -> impl Iterator<Item = (&'static str, OsString)> {
    FILE_VARIABLES.into_iter().filter_map(|name| {
        let value = env::var_os(name)?;
        let paths = env::split_paths(&value).filter_map(|path| std::path::absolute(path).ok());
        Some((name, env::join_paths(paths).ok()?))
    })
}

/// Keeps the descriptors that this process has inherited from the drivers, relays and `ssh`
/// connections that it starts.
pub fn withhold_descriptors() {
    // Without `/proc` none of those can start either.
    drop(executor_os::sys::withhold_inherited());
}

/// The failure that a driver printed as JSON before it exited.
fn reported(output: &std::process::Output) -> Failure {
    let stderr = String::from_utf8_lossy(&output.stderr);
    let last = stderr.lines().last().unwrap_or_default();
    let json: Value = serde_json::from_str(last).unwrap_or_default();
    let field = |name: &str| Some(json.get("error")?.get(name)?.as_str()?.to_owned());
    let known = [Exit::Usage, Exit::Invalid, Exit::Journal, Exit::Unavailable, Exit::Refused];
    let exit = known.into_iter().find(|exit| output.status.code() == Some(*exit as i32));
    let why = field("message").unwrap_or_else(|| format!("{} {last}", output.status));
    let text = format!("the background driver did not start: {}", why.trim_end());
    // The driver has already completed its own hint, which must not be done twice.
    let failure = Failure::new(exit.unwrap_or(Exit::Internal), text);
    failure.hint("`levelhead driver` runs it in the foreground, and shows the whole error")
}
