//! Ends a child when this program ends, also if this program is killed and cannot clean up.

use std::{
    os::unix::process::CommandExt,
    process::{Child, Command, Stdio},
};

/// A shell that waits for the end of its input. Dropping it dismisses it.
#[derive(Debug)]
pub struct Watchdog(Option<Child>);

impl Watchdog {
    /// Sends SIGKILL to the process group `leader`.
    pub fn of_group(leader: u32) -> Self {
        Self::start("kill -s KILL 0", leader)
    }

    /// Sends SIGTERM to one process.
    pub fn of_process(pid: u32) -> Self {
        Self::start(&format!("kill {pid}"), 0)
    }

    fn start(action: &str, group: u32) -> Self {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", &format!("read line; {action}")]).process_group(group.cast_signed());
        let started =
            shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn();
        Self(
            started
                .inspect_err(|error| tracing::debug!(%error, "a command runs without a watchdog"))
                .ok(),
        )
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        if let Some(shell) = &mut self.0
            && let Err(error) = shell.kill().and_then(|()| shell.wait())
        {
            tracing::debug!(%error, "cannot dismiss a watchdog");
        }
    }
}
