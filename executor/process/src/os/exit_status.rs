//! Signalling a process, waiting for its exit, and reading how it ended.

use std::{
    os::fd::OwnedFd,
    time::{Duration, Instant},
};

use executor_os::{descendants::DAEMONIZED, identity::Process};
use executor_plugin::{Exit, secret::Secrets};
use reconciler_core::{effect::ExitStatus, redact::Redacted};
use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    io::Errno,
    process::{Pid, Signal, kill_process_group, pidfd_send_signal},
};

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

/// Sends a signal to the process behind `fd`; succeeds if it is gone.
pub(crate) fn send(pid: Pid, fd: &OwnedFd, signal: Signal) -> Result<(), Problem> {
    gone_is_fine(pid, pidfd_send_signal(fd, signal))
}

/// Sends a signal to the group of a leader that was just seen running; succeeds if the group is
/// gone.
pub(crate) fn send_to_group(leader: Pid, signal: Signal) -> Result<(), Problem> {
    gone_is_fine(leader, kill_process_group(leader, signal))
}

fn gone_is_fine(pid: Pid, result: Result<(), Errno>) -> Result<(), Problem> {
    match result {
        Ok(()) | Err(Errno::SRCH) => Ok(()),
        Err(error) => {
            Err(Problem::io("signal process", pid.as_raw_nonzero().to_string())(error.into()))
        }
    }
}

/// The deadline that is `length` from now.
pub(crate) fn deadline_in(length: Duration) -> Instant {
    // The cap exceeds any sensible timeout, and prevents an overflow.
    Instant::now() + length.min(Duration::from_hours(24))
}

/// Waits until the process of `fd` exits or `deadline` passes. Returns true if it exited.
pub(crate) fn wait(fd: &OwnedFd, deadline: Instant) -> Result<bool, Problem> {
    loop {
        let left = deadline.saturating_duration_since(Instant::now());
        let mut fds = [PollFd::new(fd, PollFlags::IN)];
        match poll(&mut fds, Some(&timespec(left))) {
            Ok(0) if left.is_zero() => return Ok(false),
            Ok(0) | Err(Errno::INTR) => {}
            Ok(_) => return Ok(true),
            Err(error) => return Err(Problem::io("wait for", "a process")(error.into())),
        }
    }
}

fn timespec(length: Duration) -> Timespec {
    // The cap exceeds any deadline, and prevents an overflow.
    Timespec::try_from(length.min(Duration::from_hours(24)))
        .unwrap_or(Timespec { tv_sec: 1, tv_nsec: 0 })
}
