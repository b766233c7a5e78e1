//! Starts, signals and reaps the agent's child processes.
//!
//! As a subreaper, or as PID 1 of a container, the agent also reaps orphaned descendants.

use std::{
    collections::BTreeMap,
    io,
    process::{Child, Command},
};

use reconciler_model::effect::ExitStatus;
use rustix::{
    io::Errno,
    process::{
        Pid, Signal, WaitOptions, WaitStatus, getpgid, kill_process, kill_process_group, wait,
    },
};
use tokio::sync::oneshot;

/// The child processes that have been started and not yet reaped.
#[derive(Debug, Default)]
pub(super) struct Children {
    waiting: BTreeMap<i32, oneshot::Sender<ExitStatus>>,
}

/// A child that has just been started. It leads its own process group.
#[derive(Debug)]
pub(super) struct Started {
    pub(super) child: Child,
    pub(super) group: Group,
    pub(super) end: oneshot::Receiver<ExitStatus>,
}

/// The process group of a child.
#[derive(Clone, Copy, Debug)]
pub(super) struct Group(Pid);

impl Children {
    /// Starts `command`. The caller must not reap until this returns; a single-threaded runtime
    /// guarantees that.
    pub(super) fn start(&mut self, command: &mut Command) -> io::Result<Started> {
        use std::os::unix::process::CommandExt as _;
        let child = command.process_group(0).spawn()?;
        let pid = i32::try_from(child.id()).ok().and_then(Pid::from_raw);
        let pid = pid.ok_or_else(|| io::Error::other("the child has no valid process id"))?;
        let (sender, end) = oneshot::channel();
        self.waiting.insert(pid.as_raw_nonzero().get(), sender);
        Ok(Started { child, group: Group(pid), end })
    }

    /// True if everything that was started here has been reaped.
    pub(super) fn is_idle(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Reaps every process that has exited, and sends each exit status to its waiter.
    pub(super) fn reap(&mut self) {
        loop {
            match wait(WaitOptions::NOHANG) {
                Ok(Some((pid, status))) => {
                    if let Some(waiter) = self.waiting.remove(&pid.as_raw_nonzero().get()) {
                        // The receiver may have stopped waiting.
                        drop(waiter.send(status_of(status)));
                    }
                }
                Err(Errno::INTR) => {}
                Ok(None) | Err(_) => return,
            }
        }
    }
}

impl Group {
    /// Sends `signal` to the group leader only, or to the whole group.
    pub(super) fn signal_to(self, main_only: bool, signal: Signal) {
        if main_only {
            kill_process(self.0, signal).unwrap_or_default();
        } else {
            self.signal(signal);
        }
    }

    pub(super) fn contains(self, pid: Pid) -> bool {
        getpgid(Some(pid)) == Ok(self.0)
    }

    /// Sends `signal` to the whole group. Does nothing if the group is gone.
    pub(super) fn signal(self, signal: Signal) {
        match kill_process_group(self.0, signal) {
            Ok(()) | Err(Errno::SRCH) => {}
            Err(error) => tracing::warn!(%error, "cannot signal the workload"),
        }
    }
}

fn status_of(status: WaitStatus) -> ExitStatus {
    let code = status.exit_status().map(ExitStatus::Code);
    code.or_else(|| status.terminating_signal().map(ExitStatus::Signal))
        .unwrap_or(ExitStatus::Unknown)
}
