//! Signals a process and waits for its exit, without mistaking another that has reused its id.
//!
//! On Linux a pidfd refers to the one process, and becomes readable when that exits. The portable back
//! end compares the start time before each signal, and checks it at intervals while it waits.

use std::{
    io,
    os::fd::OwnedFd,
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    io::Errno,
    process::{Pid, Signal, kill_process, kill_process_group},
};

use crate::{
    fd_limit,
    identity::ProcError,
    sys::watchable,
    table::{live_processes, stat},
};

/// The pause between two checks while a thread waits, as it does for a stop.
const WAIT_PAUSE: Duration = Duration::from_millis(5);
/// The longest pause while a task watches a process, which may run for months.
const WATCH_PAUSE_MAX: Duration = Duration::from_millis(200);

/// One process, which may have exited by now.
#[derive(Debug)]
pub struct Held {
    pid: Pid,
    start: u64,
    pidfd: Option<Arc<OwnedFd>>,
}

/// The process with this id and start time; `None` if it has exited.
pub fn hold(pid: Pid, start: u64) -> Result<Option<Held>, ProcError> {
    let pidfd = match open_pidfd(pid).transpose() {
        Ok(pidfd) => pidfd.map(Arc::new),
        // The id of a thread gives `EINVAL`, or `ENOENT` on newer kernels.
        Err(Errno::SRCH | Errno::INVAL | Errno::NOENT) => return Ok(None),
        Err(error) => return Err(ProcError::io("watch process", pid.to_string())(error.into())),
    };
    // The start time is read after the descriptor was opened, so a match proves that it refers to
    // the same process.
    let held = Held { pid, start, pidfd };
    Ok(held.is_running()?.then_some(held))
}

fn open_pidfd(pid: Pid) -> Option<Result<OwnedFd, Errno>> {
    #[cfg(target_os = "linux")]
    if !crate::backend::is_posix() {
        return Some(rustix::process::pidfd_open(pid, rustix::process::PidfdFlags::empty()));
    }
    None
}

/// Sends a signal to a process group; succeeds if all of it has exited.
pub fn signal_group(leader: Pid, signal: Signal) -> io::Result<()> {
    match kill_process_group(leader, signal) {
        // macOS refuses the signal if only zombies are left.
        Err(Errno::PERM)
            if live_processes()?.all(|(_, stat)| stat.group != leader.as_raw_pid()) =>
        {
            Ok(())
        }
        result => unless_gone(result),
    }
}

fn unless_gone(result: Result<(), Errno>) -> io::Result<()> {
    if result == Err(Errno::SRCH) { Ok(()) } else { Ok(result?) }
}

impl Held {
    fn is_running(&self) -> Result<bool, ProcError> {
        Ok(stat(self.pid)?.is_some_and(|stat| stat.start == self.start && !stat.dead))
    }

    /// Sends a signal; succeeds if the process is gone.
    pub fn signal(&self, signal: Signal) -> io::Result<()> {
        #[cfg(target_os = "linux")]
        if let Some(pidfd) = &self.pidfd {
            return unless_gone(rustix::process::pidfd_send_signal(pidfd, signal));
        }
        if self.is_running()? { unless_gone(kill_process(self.pid, signal)) } else { Ok(()) }
    }

    /// Blocks until the process exits or `deadline` passes. Returns true if it exited.
    pub fn wait(&self, deadline: Instant) -> io::Result<bool> {
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            if let Some(pidfd) = &self.pidfd {
                let timeout = Timespec::try_from(left).map_err(io::Error::other)?;
                match poll(&mut [PollFd::new(pidfd, PollFlags::IN)], Some(&timeout)) {
                    Ok(0) => {}
                    Ok(_) => return Ok(true),
                    Err(Errno::INTR) => continue,
                    Err(error) => return Err(error.into()),
                }
            } else if self.is_running()? {
                thread::park_timeout(left.min(WAIT_PAUSE));
            } else {
                return Ok(true);
            }
            if left.is_zero() {
                return Ok(false);
            }
        }
    }

    /// Waits until the process exits, without blocking a thread.
    pub async fn exited(&self) {
        if let Some(watched) = self.pidfd.clone().and_then(watchable)
            && watched.readable().await.is_ok()
        {
            return;
        }
        let mut pause = WAIT_PAUSE;
        // A table that cannot be read does not prove an exit.
        while !self.wait(Instant::now()).unwrap_or(false) {
            tokio::time::sleep(pause).await;
            pause = (pause * 2).min(WATCH_PAUSE_MAX);
        }
    }

    /// Prepares for holding many more processes. Must be called within the runtime.
    pub fn make_room(&self) {
        self.pidfd.iter().for_each(fd_limit::make_room);
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn only_the_process_with_the_start_time_gets_the_signal() {
        use std::os::unix::process::ExitStatusExt as _;
        let mut child = Command::new("sleep").arg("600").spawn().unwrap();
        let pid = Pid::from_child(&child);
        let start = stat(pid).unwrap().unwrap().start;
        assert!(hold(pid, start - 1).unwrap().is_none());
        Held { pid, start: start - 1, pidfd: None }.signal(Signal::KILL).unwrap();
        let held = hold(pid, start).unwrap().unwrap();
        assert!(!held.wait(Instant::now()).unwrap());
        held.signal(Signal::TERM).unwrap();
        assert!(held.wait(Instant::now() + Duration::from_mins(1)).unwrap());
        assert_eq!(child.wait().unwrap().signal(), Some(libc::SIGTERM));
        held.signal(Signal::KILL).unwrap();
    }
}
