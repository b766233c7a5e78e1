//! Signalling a process, waiting for its exit, and reading how it ended.

use std::{
    io,
    time::{Duration, Instant},
};

use executor_os::{
    descendants::DAEMONIZED,
    held::{Held, signal_group},
    identity::Process,
};
use executor_plugin::Exit;
use executor_secret::Secrets;
use reconciler_model::{effect::ExitStatus, redact::Redacted};
use rustix::process::{Pid, Signal};

use crate::{
    error::Problem,
    lease::files::{Ended, LeaseDir},
    logs::files::tail,
    shim::Shim,
};

/// How long a killed process may take to exit.
pub(crate) const KILL_TIMEOUT: Duration = Duration::from_secs(5);

/// The record of a workload that has exited. There is none if its shim was killed, or if release
/// 0.1 started it and that driver is gone.
pub(crate) fn recorded(
    shim: &Shim,
    dir: &LeaseDir,
    process: &Process,
) -> Result<Option<Ended>, Problem> {
    if let Some(ended) = dir.ended(process)? {
        return Ok(Some(ended));
    }
    shim.sync(dir)?;
    dir.ended(process)
}

/// The exit status and last lines of a workload that has exited, and true if it surely left no
/// process behind.
pub(crate) fn exit_of(
    shim: &Shim,
    dir: &LeaseDir,
    process: &Process,
    secrets: &Secrets,
) -> Result<(Exit, bool), Problem> {
    let ended = match recorded(shim, dir, process) {
        Err(problem @ Problem::ShimLost(_)) => return Err(problem),
        Err(problem) => {
            tracing::warn!(problem = %problem.message(), "cannot read the exit status of a node");
            None
        }
        Ok(ended) => ended,
    };
    let (status, leftovers) =
        ended.map_or((ExitStatus::Unknown, None), |it| (it.status, it.leftovers));
    let mut tail = tail(dir, secrets);
    if status == ExitStatus::Code(0) && leftovers == Some(true) {
        // Messages are cut at their end, so the hint needs room.
        let start = tail.as_str().ceil_char_boundary(tail.as_str().len().saturating_sub(400));
        let last = tail.as_str().get(start..).unwrap_or_default();
        tail = Redacted::new(format!("{last} {DAEMONIZED}").trim_start());
    }
    Ok((Exit { status, tail }, leftovers == Some(false)))
}

/// Sends a signal to a process; succeeds if it is gone.
pub(crate) fn send(pid: Pid, held: &Held, signal: Signal) -> Result<(), Problem> {
    held.signal(signal).map_err(|error| not_signalled(pid, error))
}

/// Sends a signal to the group of a leader that was just seen running; succeeds if the group is
/// gone.
pub(crate) fn send_to_group(leader: Pid, signal: Signal) -> Result<(), Problem> {
    signal_group(leader, signal).map_err(|error| not_signalled(leader, error))
}

fn not_signalled(pid: Pid, error: io::Error) -> Problem {
    Problem::io("signal process", pid.to_string())(error)
}

/// The deadline that is `length` from now.
pub(crate) fn deadline_in(length: Duration) -> Instant {
    // The cap exceeds any sensible timeout, and prevents an overflow.
    Instant::now() + length.min(Duration::from_hours(24))
}

/// Waits until the process exits or `deadline` passes. Returns true if it exited.
pub(crate) fn wait(held: &Held, deadline: Instant) -> Result<bool, Problem> {
    held.wait(deadline).map_err(|error| Problem::io("wait for", "a process")(error))
}
