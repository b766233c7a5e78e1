//! Runs `levelhead` in a checkout, and writes each command and its output to the transcript.

use std::{
    env, fmt, fs,
    os::unix::process::CommandExt,
    path::PathBuf,
    process::{Child, Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result};
use rustix::process::{Pid, Signal, kill_process_group};
use serde::de::DeserializeOwned;
use tempfile::NamedTempFile;

use super::promise::Promise;
use crate::shell::Shell;

const POLL_PERIOD: Duration = Duration::from_millis(20);
/// A broken promise quotes this many lines from the end of a command's output.
const LINES_QUOTED: usize = 4;

/// The exit codes of `docs/reference/command-line.md`, as far as the walk tells them apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Exit {
    Done,
    Internal,
    /// Nothing was changed.
    Refused,
    NeedsOperator,
    TimedOut,
    Other,
}

pub(super) struct Client {
    pub(super) binary: PathBuf,
    pub(super) checkout: PathBuf,
    pub(super) home: PathBuf,
    /// The time after which a command counts as hanging.
    pub(super) limit: Duration,
}

impl Client {
    /// Starts a command in a process group of its own, as a shell does.
    pub(super) fn spawn(&self, line: &str) -> Result<Running> {
        // A pipe would stay open in any daemon that inherits it.
        let stdout = NamedTempFile::new_in(&self.home)?;
        let stderr = NamedTempFile::new_in(&self.home)?;
        let mut command = Command::new(&self.binary);
        command.args(shell_words::split(line)?).current_dir(&self.checkout).process_group(0);
        command.env_clear().env("PATH", env::var_os("PATH").unwrap_or_default());
        command.env("HOME", &self.home).env("USER", "walker");
        command.stdin(Stdio::null()).stdout(stdout.reopen()?).stderr(stderr.reopen()?);
        let child = command.spawn().context("could not start levelhead")?;
        let began = Instant::now();
        Ok(Running { line: line.to_owned(), child, stdout, stderr, began, limit: self.limit })
    }

    pub(super) fn run(&self, line: &str) -> Result<Ended> {
        self.spawn(line)?.finish()
    }

    /// Parses the output of `VERB --json`, and leaves it out of the transcript.
    pub(super) fn query<T: DeserializeOwned>(&self, verb: &str) -> Result<T> {
        let ended = self.spawn(&format!("{verb} --json"))?.wait()?;
        serde_json::from_str(&ended.stdout)
            .map_err(|error| Promise::Readable.broken(format!("{error}; {ended}")))
    }
}

pub(super) struct Running {
    line: String,
    child: Child,
    stdout: NamedTempFile,
    stderr: NamedTempFile,
    began: Instant,
    limit: Duration,
}

impl Running {
    /// Waits until the command has read the checkout, which it has when it prints a plan.
    pub(super) fn wait_for_plan(&mut self) -> Result<()> {
        while self.child.try_wait()?.is_none()
            && self.began.elapsed() < self.limit
            && !fs::read_to_string(&self.stderr)?.lines().any(|line| line.starts_with("plan "))
        {
            thread::sleep(POLL_PERIOD);
        }
        Ok(())
    }

    /// Signals the command's process group, unless the command has ended.
    pub(super) fn signal(&mut self, signal: Signal) -> Result<()> {
        if self.child.try_wait()?.is_none() {
            kill_process_group(Pid::from_child(&self.child), signal)?;
        }
        Ok(())
    }

    pub(super) fn finish(mut self) -> Result<Ended> {
        Shell::log(&format!("$ levelhead {}", self.line))?;
        let ended = self.wait()?;
        let text = ended.text();
        Shell::log(&format!("{text}[{}, after {:.1?}]", ended.status, self.began.elapsed()))?;
        Promise::Returns.require(!text.contains("panicked"), &ended)?;
        Promise::Returns.require(ended.exit() != Exit::Internal, &ended)?;
        Ok(ended)
    }

    fn wait(&mut self) -> Result<Ended> {
        while self.child.try_wait()?.is_none() && self.began.elapsed() < self.limit {
            thread::sleep(POLL_PERIOD);
        }
        let has_ended = self.child.try_wait()?.is_some();
        self.signal(Signal::KILL)?;
        let ended = Ended {
            line: self.line.clone(),
            status: self.child.wait()?,
            stdout: String::from_utf8_lossy(&fs::read(&self.stdout)?).into(),
            stderr: String::from_utf8_lossy(&fs::read(&self.stderr)?).into(),
        };
        Promise::Returns.require(has_ended, format!("after hanging, {ended}"))?;
        Ok(ended)
    }
}

pub(super) struct Ended {
    line: String,
    status: std::process::ExitStatus,
    stdout: String,
    stderr: String,
}

impl Ended {
    pub(super) fn exit(&self) -> Exit {
        match self.status.code() {
            Some(0) => Exit::Done,
            Some(1) => Exit::Internal,
            Some(64..=71) => Exit::Refused,
            Some(72) => Exit::NeedsOperator,
            Some(75) => Exit::TimedOut,
            _ => Exit::Other,
        }
    }

    pub(super) fn text(&self) -> String {
        format!("{}{}", self.stdout, self.stderr)
    }

    /// Breaks `promise` unless the command has succeeded.
    pub(super) fn or_break(&self, promise: Promise) -> Result<()> {
        promise.require(self.exit() == Exit::Done, self)
    }
}

impl fmt::Display for Ended {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = self.text();
        let lines: Vec<&str> = text.lines().map(str::trim).collect();
        let last = &lines[lines.len().saturating_sub(LINES_QUOTED)..];
        write!(f, "`{}` ended with {}: {}", self.line, self.status, last.join(" / "))
    }
}
