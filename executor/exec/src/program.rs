//! Runs the user's program for one request, without a shell and under a timeout.
//!
//! The program gets its own process group, which is killed if the call is abandoned. After a normal
//! exit the group is left alone, because its remaining processes are workloads. The environment has
//! only `HOME`, `LANG`, `PATH` and the variables listed in the options.

use std::{
    collections::BTreeMap,
    ffi::OsString,
    io,
    path::PathBuf,
    process::{ExitStatus, Stdio},
    time::Duration,
};

use executor_secret::{Needles, Secrets};
use reconciler_model::{effect::FailureClass, tree::CollectTree as _};
use rustix::process::{Pid, Signal, kill_process_group};
use tokio::{
    process::{Child, Command},
    sync::watch,
};

use super::pipe::{PipeError, feed, read_errors, read_response};

/// The variables that every call inherits from the driver.
const ENV_ALWAYS: [&str; 3] = ["HOME", "LANG", "PATH"];
/// How much of stderr goes into a message.
const ERRORS_SHOWN_MAX: usize = 400;

/// The program with its arguments, directory and environment.
#[derive(Debug)]
pub(crate) struct Program {
    argv: Vec<OsString>,
    directory: PathBuf,
    env: BTreeMap<String, OsString>,
    /// The values of the listed variables, which are redacted from messages.
    passed: Needles,
    secrets: Secrets,
}

/// The reason why a call produced no response.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum CallError {
    /// The program never started, so nothing happened.
    #[error("cannot run {program}: {why}")]
    NotRun { program: String, class: FailureClass, why: String },
    /// The program may have started, and its effect is unknown.
    #[error("{why}")]
    Broken { class: FailureClass, why: String },
}

impl Program {
    /// The program `argv`, run in `directory` with the driver's values of the variables named in
    /// `env`.
    pub(super) fn new(
        argv: Vec<OsString>,
        directory: PathBuf,
        env: &[String],
        secrets: Secrets,
    ) -> Self {
        let value = |name: &str| std::env::var_os(name).map(|value| (name.to_owned(), value));
        let listed: BTreeMap<_, _> = env.iter().filter_map(|name| value(name)).collect_tree();
        let passed: Vec<_> = listed.values().map(|value| value.to_string_lossy()).collect();
        let passed = Needles::of(passed.iter().map(AsRef::as_ref));
        let mut env: BTreeMap<_, _> =
            ENV_ALWAYS.iter().filter_map(|name| value(name)).collect_tree();
        env.extend(listed);
        let words: Vec<_> = argv.iter().map(|word| word.to_string_lossy()).collect();
        secrets.hide(executor_secret::written::in_command(&words));
        Self { argv, directory, env, passed, secrets }
    }

    pub(super) const fn secrets(&self) -> &Secrets {
        &self.secrets
    }

    /// Redacts the values of the listed variables and the secrets of nodes.
    pub(super) fn scrubbed(&self, text: &str) -> String {
        self.secrets.cleaned(&self.passed.cleaned(text))
    }

    /// The number of stderr bytes to keep. It exceeds the number shown, so that a secret at the cut
    /// is recognised.
    fn errors_kept(&self) -> usize {
        let reach = self.passed.max_span().max(self.secrets.needles().max_span());
        ERRORS_SHOWN_MAX.saturating_add(reach)
    }

    /// Runs the program with `request` on stdin, and returns its output.
    ///
    /// # Errors
    /// Fails if the program cannot start, exits with a non-zero status, exceeds `limit`, or writes
    /// more than `most` bytes.
    pub(super) async fn call(
        &self,
        request: &[u8],
        limit: Duration,
        most: usize,
    ) -> Result<Vec<u8>, CallError> {
        let mut running = Running(self.command().spawn().map_err(|error| self.not_run(&error))?);
        let (mut response, mut errors) = (Vec::new(), Vec::new());
        let bounds = [most, self.errors_kept()];
        let exchange = running.exchange(request, bounds, &mut response, &mut errors);
        let end = executor_kit::pause::timeout(limit, exchange).await;
        drop(running);
        let (class, what) = match end {
            Ok(Ok(status)) if status.success() => return Ok(response),
            Ok(Ok(status)) => (FailureClass::Crashed, format!("the program ended with {status}")),
            Ok(Err(PipeError::Oversized)) => (
                FailureClass::Unavailable,
                format!("the program's response is longer than {most} bytes"),
            ),
            Ok(Err(PipeError::Io(error))) => {
                (FailureClass::Unavailable, format!("cannot read the program's response: {error}"))
            }
            Err(_elapsed) => (
                FailureClass::TimedOut,
                format!(
                    "the program did not respond within {}",
                    executor_util::duration::shown(limit)
                ),
            ),
        };
        Err(CallError::Broken {
            class,
            why: format!("{what}{}", tail(&self.scrubbed(&String::from_utf8_lossy(&errors)))),
        })
    }

    fn command(&self) -> Command {
        let mut argv = self.argv.iter();
        let mut command = Command::new(argv.next().cloned().unwrap_or_default());
        command
            .args(argv)
            .current_dir(&self.directory)
            .env_clear()
            .envs(&self.env)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .process_group(0)
            .kill_on_drop(true);
        command
    }

    /// Only a few kinds of spawn error prove that the program did not run.
    fn not_run(&self, error: &io::Error) -> CallError {
        let program =
            self.argv.first().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default();
        let why = error.to_string();
        let enoexec = rustix::io::Errno::NOEXEC.raw_os_error();
        if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::PermissionDenied)
            || error.raw_os_error() == Some(enoexec)
        {
            return CallError::NotRun { program, class: FailureClass::Invalid, why };
        }
        if error.kind() == io::ErrorKind::ExecutableFileBusy {
            return CallError::NotRun { program, class: FailureClass::Unavailable, why };
        }
        CallError::Broken {
            class: FailureClass::Unavailable,
            why: format!("cannot run {program}: {why}"),
        }
    }
}

/// A child whose process group is killed on drop, unless the child has exited.
struct Running(Child);

impl Running {
    async fn exchange(
        &mut self,
        request: &[u8],
        [most, errors_most]: [usize; 2],
        response: &mut Vec<u8>,
        errors: &mut Vec<u8>,
    ) -> Result<ExitStatus, PipeError> {
        let missing = || PipeError::Io(io::ErrorKind::BrokenPipe.into());
        let stdin = self.0.stdin.take().ok_or_else(missing)?;
        let stdout = self.0.stdout.take().ok_or_else(missing)?;
        let stderr = self.0.stderr.take().ok_or_else(missing)?;
        let (exit_sender, exited) = watch::channel(false);
        let exit = async {
            let status = self.0.wait().await.map_err(PipeError::Io);
            exit_sender.send_replace(true);
            status
        };
        let other_pipes = async {
            tokio::join!(
                read_errors(stderr, errors, errors_most, exited.clone()),
                feed(stdin, request, exited.clone())
            );
            Ok(())
        };
        let response_read = read_response(stdout, response, most, exited.clone());
        let (status, (), ()) = tokio::try_join!(exit, response_read, other_pipes)?;
        Ok(status)
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // The id is available only until the child is reaped, so it cannot refer to another group.
        let group = self.0.id().and_then(|id| i32::try_from(id).ok()).and_then(Pid::from_raw);
        if let Some(group) = group
            && let Err(error) = kill_process_group(group, Signal::KILL)
        {
            tracing::debug!(%error, "the program's group was gone already");
        }
    }
}

/// The end of the program's stderr, formatted as a suffix for a message.
fn tail(errors: &str) -> String {
    let text = errors.trim();
    if text.is_empty() {
        return String::new();
    }
    let mut start = text.len().saturating_sub(ERRORS_SHOWN_MAX);
    while !text.is_char_boundary(start) {
        start += 1;
    }
    format!("; stderr: {}", text.get(start..).unwrap_or_default())
}
