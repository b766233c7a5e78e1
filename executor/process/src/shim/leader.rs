//! The idle process that leads the session of a workload with a terminal.
//!
//! When a session's leader exits, the kernel sends SIGHUP to the terminal's foreground processes. If
//! the workload were the leader, a wrapper such as `sh -c` that exits at the stop signal would cut
//! the graceful shutdown of its server short.
//!
//! A session can only be inherited. The leader therefore forks twice, and the process in between
//! exits, which makes the workload a child of the shim like any other.
//!
//! That needs a shim that adopts orphans. Without one the workload leads its session, and ignores SIGHUP.

use std::{
    io::{self, PipeReader, PipeWriter, Read as _, Write as _},
    os::fd::BorrowedFd,
};

use executor_os::sys;
use rustix::{
    process::{self, Pid, WaitOptions},
    stdio,
};

use super::server::Server;

/// The leader's name in process listings.
const NAME: &str = "levelhead-tty";

/// A leader. It exits when this is dropped, or when the shim dies.
pub(super) struct Leader {
    pub(super) pid: Pid,
    _lifeline: PipeWriter,
}

/// Forks into a new session, whose terminal is the shim's standard input. Returns the child and its
/// leader in the shim, and `None` in the child.
pub(super) fn fork(
    shim: &Server,
    cgroup: Option<BorrowedFd<'_>>,
) -> io::Result<Option<(Pid, Leader)>> {
    let (lifeline, held) = io::pipe()?;
    let (mut outcome, report) = io::pipe()?;
    let Some(pid) = shim.thread.fork(None)? else {
        lead(shim, cgroup, report, &lifeline);
        return Ok(None);
    };
    drop(report);
    let mut number = [0; 4];
    outcome.read_exact(&mut number)?;
    let number = i32::from_ne_bytes(number);
    let Some(child) = Pid::from_raw(number.max(0)) else {
        // A retry without the cgroup needs the terminal to be free again.
        process::waitpid(Some(pid), WaitOptions::empty())?;
        return Err(io::Error::from_raw_os_error(-number));
    };
    Ok(Some((child, Leader { pid, _lifeline: held })))
}

/// Runs in the leader, and returns only in the workload. `report` gets the workload's id, or a
/// negated error number.
fn lead(
    shim: &Server,
    cgroup: Option<BorrowedFd<'_>>,
    mut report: PipeWriter,
    lifeline: &PipeReader,
) {
    let mut fork_twice = || -> io::Result<()> {
        process::setsid()?;
        process::ioctl_tiocsctty(stdio::stdin())?;
        let (mut adopted, pending) = io::pipe()?;
        if let Some(middle) = shim.thread.fork(None)? {
            let ended = process::waitpid(Some(middle), WaitOptions::empty())?;
            if ended.is_some_and(|(_, status)| status.exit_status() == Some(0)) {
                drop(idle(shim, lifeline));
            }
            sys::exit_now(0);
        }
        if let Some(workload) = shim.thread.fork(cgroup)? {
            report.write_all(&workload.as_raw_nonzero().get().to_ne_bytes())?;
            sys::exit_now(0);
        }
        // The leader closes the last copy, once the workload is the shim's child.
        drop(pending);
        drop(adopted.read(&mut [0]));
        Ok(())
    };
    if let Err(error) = fork_twice() {
        let errno = error.raw_os_error().unwrap_or(libc::EIO);
        drop(report.write_all(&(-errno).to_ne_bytes()));
        sys::exit_now(1);
    }
}

/// Closes everything of the shim's, and waits until `lifeline` ends. All signals stay blocked.
fn idle(shim: &Server, lifeline: &PipeReader) -> io::Result<usize> {
    executor_os::executable::set_name(NAME);
    stdio::dup2_stdin(lifeline)?;
    stdio::dup2_stdout(&shim.null)?;
    stdio::dup2_stderr(&shim.null)?;
    sys::close_inherited(&shim.thread)?;
    Ok(rustix::io::read(stdio::stdin(), &mut [0])?)
}
