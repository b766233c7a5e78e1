//! Pauses the processes that write to a volume.
//!
//! It uses SIGSTOP, because a node has a cgroup to freeze only where one is writable.

use std::{
    io,
    process::Command,
    thread,
    time::{Duration, Instant},
};

use executor_os::{
    held::{Held, hold},
    sys::is_watchdog,
    table::is_stopped,
};
use executor_volume::{
    backend::Part,
    pause::{self, Writer, Writers},
};
use rustix::process::{Pid, Signal};

use super::{directories::Directories, node};

const WATCHDOG_MODE: &str = "resume-processes";
/// How often a process is checked until it has stopped.
const POLL_INTERVAL: Duration = Duration::from_micros(500);

executor_os::constructor!(CONSTRUCTOR, before_main);

extern "C" fn before_main() {
    if is_watchdog(WATCHDOG_MODE) {
        pause::watch(&resume)
    }
}

impl Writers for Directories {
    fn list(&self, part: Part<'_>) -> io::Result<Vec<Writer>> {
        let mut writers = Vec::new();
        for member in node::writing_processes(&self.state_dir, part)? {
            let id = format!("{} {}", member.pid.as_raw_nonzero(), member.stat.start);
            writers.push(Writer { id, is_paused: is_stopped(member.pid) });
        }
        Ok(writers)
    }

    fn pause(&self, id: &str, deadline: Instant) -> io::Result<()> {
        let Some((pid, process)) = find(id)? else { return Ok(()) };
        process.signal(Signal::STOP)?;

        while !is_stopped(pid) {
            pause::check_deadline(deadline)?;
            thread::park_timeout(POLL_INTERVAL);
        }
        Ok(())
    }

    fn resume(&self, id: &str) -> io::Result<()> {
        resume(id)
    }

    fn watchdog(&self) -> io::Result<Command> {
        pause::watchdog_command(WATCHDOG_MODE, &CONSTRUCTOR)
    }
}

fn resume(id: &str) -> io::Result<()> {
    let Some((_, process)) = find(id)? else { return Ok(()) };
    match process.signal(Signal::CONT) {
        // It cannot have been paused either, as when `sudo` has started it.
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Ok(()),
        sent => sent,
    }
}

/// The process `PID START`, unless it has exited.
fn find(id: &str) -> io::Result<Option<(Pid, Held)>> {
    let Some((pid, start)) = parse(id) else { return Ok(None) };
    Ok(hold(pid, start)?.map(|process| (pid, process)))
}

fn parse(id: &str) -> Option<(Pid, u64)> {
    let (pid, start) = id.split_once(' ')?;
    Some((Pid::from_raw(pid.parse().ok()?)?, start.parse().ok()?))
}
