//! Reports readiness, status and watchdog pings to systemd through `NOTIFY_SOCKET`, if it is set,
//! and asks systemd whether it is shutting down.
//!
//! The `sd-notify` crate is not used because it supports no abstract sockets, and because its
//! blocking send could stall the driver, which shares this thread.

use std::{
    env, io,
    os::unix::{
        ffi::OsStrExt as _,
        net::{SocketAddr, UnixDatagram},
    },
    path::Path,
    process::Stdio,
    time::Duration,
};

use driver_protocol::RunState;
use tokio::{process::Command, time::timeout};

/// How long systemd may take to report its state.
const STATE_TIMEOUT: Duration = Duration::from_secs(15);
/// Sent with each watchdog ping while the nodes stop. Their grace periods change with the file, so
/// no stop timeout in the unit could cover them.
const EXTEND_TIMEOUT: &str = "EXTEND_TIMEOUT_USEC=60000000";

/// A sender for the `sd_notify` protocol.
#[derive(Debug)]
pub struct Notifier {
    socket: Option<(UnixDatagram, SocketAddr)>,
    watchdog: Option<Duration>,
    /// Remembered so that an unchanged status is not sent again.
    last_status: String,
    /// True if the last send failed. A series of failures is logged once.
    is_lost: bool,
    /// True while the nodes stop for a shutdown.
    stops_nodes: bool,
}

/// The data of the status line.
#[derive(Clone, Copy, Debug)]
pub struct RunSummary {
    pub state: RunState,
    /// The numbers of ready, desired and held nodes.
    pub counts: (u32, u32, u32),
    /// Time until the next retry of a node in backoff.
    pub retry: Option<Duration>,
}

impl Notifier {
    /// Reads `NOTIFY_SOCKET` and the watchdog variables.
    ///
    /// # Errors
    ///
    /// Fails if `NOTIFY_SOCKET` is not a valid socket address.
    pub fn from_env() -> io::Result<Self> {
        let named = env::var_os("NOTIFY_SOCKET").filter(|name| !name.is_empty());
        let socket = match named {
            None => None,
            Some(name) => {
                let address = match name.as_bytes().strip_prefix(b"@") {
                    Some(name) => executor_os::sockets::abstract_address(name)?,
                    None => SocketAddr::from_pathname(&name)?,
                };
                let socket = UnixDatagram::unbound()?;
                socket.set_nonblocking(true)?;
                Some((socket, address))
            }
        };
        let (watchdog, last_status) = (watchdog(), String::new());
        Ok(Self { socket, watchdog, last_status, is_lost: false, stops_nodes: false })
    }

    /// True if `NOTIFY_SOCKET` is set.
    pub const fn is_active(&self) -> bool {
        self.socket.is_some()
    }

    /// The interval between watchdog pings: half the watchdog's timeout.
    pub fn period(&self) -> Option<Duration> {
        self.watchdog.filter(|_| self.socket.is_some()).map(|timeout| timeout / 2)
    }

    /// Reports that the driver has inspected every provider and is serving requests.
    pub fn ready(&mut self, summary: RunSummary) {
        self.send(&format!("READY=1\nMAINPID={}", std::process::id()));
        self.status(summary);
    }

    /// Sends the status line if it has changed.
    pub fn status(&mut self, summary: RunSummary) {
        self.set_status(line(summary));
    }

    /// Reports that the driver is a standby, which counts as ready.
    pub fn standing_by(&mut self, text: String) {
        if self.last_status.is_empty() {
            self.send(&format!("READY=1\nMAINPID={}", std::process::id()));
        }
        self.set_status(text);
    }

    fn set_status(&mut self, text: String) {
        if text != self.last_status && !self.stops_nodes {
            self.send(&format!("STATUS={text}"));
            self.last_status = text;
        }
    }

    /// Pings the watchdog.
    pub fn alive(&mut self) {
        self.send("WATCHDOG=1");
        if self.stops_nodes {
            self.send(EXTEND_TIMEOUT);
        }
    }

    /// Returns true if the service manager itself is stopping, and then reports that the nodes stop.
    pub async fn join_shutdown(&mut self) -> bool {
        if self.is_active() && !self.stops_nodes && is_manager_stopping().await {
            self.stops_nodes = true;
            self.send(&format!("STOPPING=1\nSTATUS=stopping the nodes\n{EXTEND_TIMEOUT}"));
        }
        self.stops_nodes
    }

    /// Reports that a graceful shutdown has begun.
    pub fn stopping(&mut self) {
        self.send("STOPPING=1\nSTATUS=shutting down; the nodes keep running");
    }

    fn send(&mut self, text: &str) {
        let Some((socket, address)) = &self.socket else { return };
        let sent = socket.send_to_addr(text.as_bytes(), address);
        let was_lost = std::mem::replace(&mut self.is_lost, sent.is_err());
        match sent {
            Err(error) if !was_lost => {
                let what = text.lines().next().unwrap_or_default();
                tracing::warn!(%error, what, "cannot notify the service manager; continuing without it");
            }
            Ok(_sent) if was_lost => tracing::info!("the service manager is reachable again"),
            Ok(_) | Err(_) => {}
        }
    }
}

/// True during a poweroff or a reboot, or while the user's manager exits. The stop signal is the
/// same as for `systemctl stop`, so the manager has to be asked.
async fn is_manager_stopping() -> bool {
    let is_user = env::var_os("MANAGERPID").is_some_and(|pid| pid != "1");
    // The unit's `PATH` is meant for the nodes.
    let installed = Some(Path::new("/bin/systemctl")).filter(|path| path.exists());
    let mut command = Command::new(installed.unwrap_or(Path::new("systemctl")));
    command.args([if is_user { "--user" } else { "--system" }, "is-system-running"]);
    let output =
        command.env_remove("NOTIFY_SOCKET").stdin(Stdio::null()).kill_on_drop(true).output();
    match timeout(STATE_TIMEOUT, output).await {
        Ok(Ok(output)) if !output.stdout.is_empty() => output.stdout.trim_ascii() == b"stopping",
        Ok(_) | Err(_) => {
            tracing::warn!("cannot ask systemd whether it is shutting down; assuming it is not");
            false
        }
    }
}

/// The watchdog's timeout, if one is enabled for this process.
fn watchdog() -> Option<Duration> {
    let number = |name| env::var(name).ok()?.parse::<u64>().ok();
    let ours = number("WATCHDOG_PID").is_none_or(|pid| pid == u64::from(std::process::id()));
    let micros = number("WATCHDOG_USEC").filter(|micros| ours && *micros > 0)?;
    Some(Duration::from_micros(micros))
}

/// The line that `systemctl status` shows.
fn line(RunSummary { state, counts: (ready, want, held), retry }: RunSummary) -> String {
    let word = match state {
        RunState::Converged => "converged",
        RunState::Converging => "converging",
        RunState::Held => "held, needs an operator",
        RunState::Unattended => "unsupervised",
    };
    let held = if held > 0 { format!(", {held} held") } else { String::new() };
    let retry = retry.filter(|_| state != RunState::Converged);
    let retry =
        retry.map_or_else(String::new, |wait| format!(", next try in {} s", wait.as_secs()));
    format!("{word}: {ready} of {want} ready{held}{retry}")
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use driver_protocol::RunState;

    use super::{RunSummary, line};

    #[test]
    fn status_shows_holds_and_the_next_retry() {
        let retry = Some(Duration::from_secs(12));
        let summary = RunSummary { state: RunState::Converging, counts: (3, 5, 1), retry };
        assert_eq!(line(summary), "converging: 3 of 5 ready, 1 held, next try in 12 s");
        let summary = RunSummary { state: RunState::Converged, counts: (5, 5, 0), retry };
        assert_eq!(line(summary), "converged: 5 of 5 ready");
    }
}
