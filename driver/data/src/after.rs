//! Runs the `after` command of a backup, so that it outlives neither that backup nor the driver.

use std::{
    io,
    process::{ExitStatus, Stdio},
    time::Duration,
};

use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    process::{Child, ChildStdin, Command},
};

/// The time after which the `after` command is killed, so that it cannot end all later backups.
const AFTER_TIMEOUT: Duration = Duration::from_hours(6);
/// How much of the end of that command's error output is kept, in bytes.
const OUTPUT_KEPT: usize = 400;

#[derive(Debug, thiserror::Error)]
pub enum AfterError {
    #[error("cannot start `{program}`: {source}")]
    Start { program: String, source: io::Error },
    #[error("failed ({0})")]
    Failed(ExitStatus),
    #[error("failed ({status}): {last_line}")]
    FailedWithOutput { status: ExitStatus, last_line: String },
    #[error("could not be awaited: {0}")]
    Wait(#[source] io::Error),
    #[error("did not finish within 6 hours")]
    TimedOut,
}

/// Leads a process group, and kills it when its input ends without a line. That happens when this
/// value is dropped, and also when the driver is killed and cannot clean up.
struct Watchdog {
    group: i32,
    input: ChildStdin,
    shell: Child,
}

impl Watchdog {
    /// `None` on a machine without a shell.
    fn start() -> Option<Self> {
        let spawned = Command::new("/bin/sh")
            .args(["-c", "read line || kill -s KILL 0"])
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn();
        let mut shell = match spawned {
            Ok(shell) => shell,
            Err(error) => {
                tracing::debug!(%error, "`after` runs without a watchdog");
                return None;
            }
        };
        Some(Self { group: shell.id()?.cast_signed(), input: shell.stdin.take()?, shell })
    }

    /// Spares the processes that a finished command has left behind, such as `gpg-agent`.
    async fn dismiss(mut self) {
        let written = self.input.write_all(b"\n").await;
        drop(self.input);
        if let Err(error) = written.and(self.shell.wait().await) {
            tracing::debug!(%error, "the watchdog of `after` was gone");
        }
    }
}

pub(crate) async fn run(mut command: Command) -> Result<(), AfterError> {
    let watchdog = Watchdog::start();
    if let Some(watchdog) = &watchdog {
        command.process_group(watchdog.group);
    }
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped()).kill_on_drop(true);
    let program = command.as_std().get_program().to_string_lossy().into_owned();
    let mut child = command.spawn().map_err(|source| AfterError::Start { program, source })?;
    let stderr = child.stderr.take();
    let mut output = Vec::new();
    // A process that the command leaves behind may keep the pipe open, so only the exit counts.
    let read = async {
        let mut buffer = [0; 1_024];
        if let Some(mut stderr) = stderr {
            while let Ok(length @ 1..) = stderr.read(&mut buffer).await {
                output.extend_from_slice(&buffer[..length]);
                output.drain(..output.len().saturating_sub(OUTPUT_KEPT));
            }
        }
        std::future::pending().await
    };
    let status = tokio::select! {
        biased;
        never = read => never,
        status = tokio::time::timeout(AFTER_TIMEOUT, child.wait()) => status,
    };
    let status = status.map_err(|_elapsed| AfterError::TimedOut)?.map_err(AfterError::Wait)?;
    if let Some(watchdog) = watchdog {
        watchdog.dismiss().await;
    }
    if status.success() {
        return Ok(());
    }
    let output = String::from_utf8_lossy(&output);
    Err(match output.lines().map(str::trim).rfind(|line| !line.is_empty()) {
        Some(line) => AfterError::FailedWithOutput { status, last_line: line.to_owned() },
        None => AfterError::Failed(status),
    })
}
