//! The named pipe through which commands control a background driver.
//!
//! Only a background driver reads the pipe, and opening it for writing fails without a reader. No
//! process ID is stored, so a request can never reach another driver or an unrelated process.

use std::{
    fs::{self, File},
    io::{self, Write as _},
    os::unix::fs::{FileTypeExt as _, OpenOptionsExt as _},
    path::PathBuf,
    time::Duration,
};

use checkpoint::local::paths::StatePaths;
use rustix::fs::{Mode, OFlags};
use tokio::{io::AsyncReadExt as _, net::unix::pipe, time::Instant};

use crate::{
    context::Context,
    output::exit::{Exit, Failure},
};

/// Well above the time that a graceful shutdown takes.
const STOP_TIMEOUT: Duration = Duration::from_secs(45);
const POLL_PERIOD: Duration = Duration::from_millis(10);

/// A request to a background driver. Each is one byte.
#[derive(Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum Request {
    Stop = b's',
    /// Stop once the run has converged without nodes. A later `up` cancels this.
    StopWhenDown = b'd',
    /// Outlive the command that started the driver, such as `dev`.
    Stay = b'k',
}

fn path(paths: &StatePaths) -> PathBuf {
    paths.dir().join("background.fifo")
}

/// Exists if a driver in the foreground may replace the reader of the pipe.
fn replaceable_mark(paths: &StatePaths) -> PathBuf {
    paths.dir().join("background.replaceable")
}

/// The driver's end of the pipe.
pub struct Requests(pipe::Receiver);

impl Requests {
    /// Creates a new pipe. The caller must hold the run's lock, or a [claim](super::claim).
    pub fn listen(paths: &StatePaths, is_replaceable: bool) -> io::Result<Self> {
        if is_replaceable {
            File::options().create(true).append(true).mode(0o600).open(replaceable_mark(paths))?;
        } else {
            executor_util::atomic_file::if_found(fs::remove_file(replaceable_mark(paths)))?;
        }

        let path = path(paths);
        // If the old pipe is still there, creating the new one reports it.
        drop(fs::remove_file(&path));
        executor_os::sys::make_fifo(&path)?;
        if let Some(mark) = pod_stop_mark() {
            executor_util::atomic_file::if_found(fs::remove_file(mark))?;
        }
        // As one of its writers, this end never reads end of file.
        let both = fs::File::options().read(true).write(true).open(path)?;
        pipe::Receiver::from_file(both).map(Self)
    }

    /// Reads one byte. It is cancel safe.
    pub async fn next(&mut self) -> Option<Request> {
        let Ok(byte) = self.0.read_u8().await else { return std::future::pending().await };
        let all = [Request::Stop, Request::StopWhenDown, Request::Stay];
        all.into_iter().find(|request| *request as u8 == byte)
    }
}

/// A command's end of the pipe.
pub struct BackgroundDriver(File);

impl BackgroundDriver {
    /// Returns `None` if the run has no background driver.
    pub fn find(paths: &StatePaths) -> Option<Self> {
        let flags = OFlags::WRONLY | OFlags::NONBLOCK | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let file = File::from(rustix::fs::open(path(paths), flags, Mode::empty()).ok()?);
        file.metadata().ok()?.file_type().is_fifo().then_some(Self(file))
    }

    /// Like [`Self::find`], for a driver that a command such as `up` has left behind.
    pub fn find_replaceable(paths: &StatePaths) -> Option<Self> {
        if replaceable_mark(paths).exists() { Self::find(paths) } else { None }
    }

    /// Returns false if the driver has exited.
    pub fn send(&self, request: Request) -> bool {
        self.write(request as u8)
    }

    fn write(&self, byte: u8) -> bool {
        !(&self.0).write(&[byte]).is_err_and(|error| error.kind() == io::ErrorKind::BrokenPipe)
    }

    /// Sends `request`, and waits until the driver has exited.
    pub async fn stop(&self, request: Request) -> Result<(), Failure> {
        hold_pod();
        let deadline = Instant::now() + STOP_TIMEOUT;
        self.send(request);
        // The driver ignores a zero.
        while self.write(0) {
            if Instant::now() >= deadline {
                let text = "the background driver was asked to stop, but is still running";
                return Err(Failure::new(Exit::TimedOut, text).hint("levelhead status"));
            }
            tokio::time::sleep(POLL_PERIOD).await;
        }
        Ok(())
    }
}

/// How to stop a driver that is not a background driver.
pub fn stop_hint() -> String {
    let service =
        if crate::launchd::is_present() { "`levelhead launchd uninstall`" } else { "systemctl" };
    format!("stop it where it was started: with Ctrl-C in its terminal, or with {service}")
}

/// The refusal to replace or stop a driver that is not a background driver.
pub async fn other_driver(context: &Context) -> Failure {
    let view = context.query_driver(async |link| link.run_view(None).await).await;
    let pid = view.ok().flatten().and_then(|view| Some(view.ok()?.driver.as_ref()?.pid));
    let pid = pid.map_or_else(String::new, |pid| format!(" (process {pid})"));
    let text = format!("the run's driver{pid} is not a background driver; nothing was changed");
    Failure::new(Exit::Refused, text).hint(stop_hint())
}

/// In the driver's Pod, the file that keeps the Pod from starting the driver again.
pub fn pod_stop_mark() -> Option<PathBuf> {
    std::env::var_os(executor_plugin::platform::DRIVER_STOPPED_FILE).map(PathBuf::from)
}

/// Leaves the next start of the driver to a command, or to the next Pod.
pub fn hold_pod() {
    if let Some(mark) = pod_stop_mark()
        && let Err(error) = File::create(mark)
    {
        tracing::warn!(%error, "the Pod will start the driver again");
    }
}
