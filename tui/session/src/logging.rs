//! Sets up logging to daily files in the state directory and, for `levelhead driver`, to stderr.

use std::{
    fs::{self, Permissions},
    io::{self, Write},
    os::unix::fs::PermissionsExt as _,
    panic::{AssertUnwindSafe, catch_unwind},
    path::{Path, PathBuf},
    time::{SystemTime, UNIX_EPOCH},
};

use checkpoint::local::{make_dir, paths::StatePaths};
use driver_event_loop::providers::StartError;
use reconciler_core::desired::{ClusterShape, Retention};
use tracing_appender::{
    non_blocking::{NonBlockingBuilder, WorkerGuard},
    rolling::{Builder, RollingFileAppender, Rotation},
};
use tracing_subscriber::{
    EnvFilter, Layer as _, layer::SubscriberExt as _, util::SubscriberInitExt as _,
};

use crate::{
    args::values::LogFormat,
    output::{
        escape,
        exit::{Exit, Failure},
    },
};

/// The number of daily log files to keep, unless `[retention.logs]` asks for more.
const FILES_KEPT: usize = 7;
const PREFIX: &str = "levelhead";
const DAY_SECS: u64 = 86_400;
/// Capacity of the queue to the file writer. It is allocated up front, so it is kept small.
const BUFFERED_LINES: usize = 8_192;

/// Keeps the file writer alive. Dropping it flushes the log.
pub struct Guard {
    _files: WorkerGuard,
}

/// Starts logging to `paths`, and to stderr if a format is given. Honours `RUST_LOG`.
pub fn start(
    paths: &StatePaths,
    shape: &ClusterShape,
    stderr: Option<LogFormat>,
) -> Result<Guard, Failure> {
    let kept = files_kept(&shape.run_settings().retention);
    let dir = paths.logs();
    let fail = |error: &dyn std::error::Error| {
        let text = format!("cannot write logs to {}: {error}", dir.display());
        Failure::new(Exit::Journal, text)
            .hint("make the state directory writable, or use another --state-dir")
    };
    make_dir(paths.dir()).map_err(StartError::Journal)?;
    make_dir(&dir).map_err(StartError::Journal)?;
    let files = Builder::new()
        .rotation(Rotation::DAILY)
        .filename_prefix(PREFIX)
        .filename_suffix("log")
        .max_log_files(kept)
        .build(&dir)
        .map_err(|error| fail(&error))?;
    let files = PrivateFiles::new(files, dir.clone()).map_err(|error| fail(&error))?;
    let (writer, guard) =
        NonBlockingBuilder::default().buffered_lines_limit(BUFFERED_LINES).finish(files);
    let to_files = tracing_subscriber::fmt::layer().with_ansi(false).with_writer(writer);
    let to_stderr = stderr.map(|format| match format {
        LogFormat::Text => {
            let styled = crate::output::style::stderr_is_styled();
            tracing_subscriber::fmt::layer().with_ansi(styled).with_writer(|| EscapedStderr).boxed()
        }
        LogFormat::Json => {
            tracing_subscriber::fmt::layer().json().with_writer(|| EscapedStderr).boxed()
        }
    });
    // The Kubernetes client logs each failed request, which its provider reports better.
    let by_default = |_unset| EnvFilter::new("info,kube_client=off");
    let filter = EnvFilter::try_from_default_env().unwrap_or_else(by_default);
    let subscriber = tracing_subscriber::registry().with(filter).with(to_files).with(to_stderr);
    subscriber.try_init().map_err(|error| fail(&error))?;
    Ok(Guard { _files: guard })
}

/// Logs the events of this thread to stderr until the result is dropped. It is for code that runs
/// before a state directory is open. `filter` is in the syntax of `RUST_LOG`.
pub fn to_stderr(filter: &str) -> tracing::subscriber::DefaultGuard {
    let filter = EnvFilter::new(filter);
    let to_stderr = tracing_subscriber::fmt::layer().with_ansi(false).with_writer(|| EscapedStderr);
    let subscriber = tracing_subscriber::registry().with(filter).with(to_stderr);
    tracing::subscriber::set_default(subscriber)
}

/// The number of daily files that the appender keeps.
pub(crate) fn files_kept(retention: &Retention) -> usize {
    // The driver applies the age itself; the appender must only not delete a file before that.
    let days = retention.logs.max_age.map(|age| age.get() / 1_000 / DAY_SECS + 3);
    days.and_then(|days| usize::try_from(days).ok()).unwrap_or(0).max(FILES_KEPT)
}

/// Writes whole lines to stderr, with control characters escaped.
struct EscapedStderr;

impl Write for EscapedStderr {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let text = escape::styled(&String::from_utf8_lossy(bytes));
        // A line is lost if stderr is on a full disk, and there is nowhere to report that.
        drop(io::stderr().lock().write_all(text.as_bytes()));
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        io::stderr().lock().flush()
    }
}

/// Keeps log files private. The appender creates each day's file with the umask's mode.
struct PrivateFiles {
    files: RollingFileAppender,
    dir: PathBuf,
    day: u64,
}

impl PrivateFiles {
    fn new(files: RollingFileAppender, dir: PathBuf) -> io::Result<Self> {
        restrict(&dir)?;
        Ok(Self { files, dir, day: today() })
    }
}

impl Write for PrivateFiles {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        // The appender panics if it can neither begin a new day's file nor print that error.
        let write = AssertUnwindSafe(|| self.files.write(bytes));
        let written = catch_unwind(write).map_err(|_panic| io::ErrorKind::StorageFull)??;
        let today = today();
        if today != self.day {
            restrict(&self.dir)?;
            self.day = today;
        }
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.files.flush()
    }
}

/// Sets mode 0600 on the log files in `dir`.
fn restrict(dir: &Path) -> io::Result<()> {
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        let ours = entry.file_name().to_str().is_some_and(|name| name.starts_with(PREFIX));
        let wide = |found: fs::Metadata| found.permissions().mode() & 0o077 != 0;
        // A file that has disappeared was pruned by another process.
        if ours && entry.metadata().is_ok_and(wide) {
            match fs::set_permissions(entry.path(), Permissions::from_mode(0o600)) {
                // Another process may have pruned it.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                result => result?,
            }
        }
    }
    Ok(())
}

/// The number of the day in UTC, by which the appender rotates.
fn today() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    since.as_secs() / DAY_SECS
}
