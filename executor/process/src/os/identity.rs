//! Checks whether a process is still the one that was started.
//!
//! Process ids are reused, so a process is identified by its id, its start time and the boot id.
//! The attempt UUID in its environment can only disprove a match, because programs may overwrite
//! their environment. If the driver died before it recorded the process, `tree` searches for the
//! markers that the process carries.

use std::{os::fd::OwnedFd, thread, time::Instant};

use executor_os::{
    identity::{Process, boot_id, hold, proc_path, read_whole, stat},
    tag::Role,
};
use reconciler_core::id::Uuid;
use rustix::process::Pid;

use crate::error::Problem;

/// The variable that carries the attempt's UUID.
pub(crate) const ATTEMPT_VAR: &str = "LEVELHEAD_ATTEMPT";
/// The variable that carries the lease's path. Attempts in two state directories may share a UUID.
pub(crate) const LEASE_VAR: &str = "LEVELHEAD_LEASE";
/// Set for verify commands, hooks and probes, so that none is mistaken for a workload.
pub(crate) const VERIFY_VAR: &str = "LEVELHEAD_VERIFY";
/// The value of that variable in a probe.
pub(crate) const PROBES: &str = "probe";
/// Its value in a command of `levelhead exec`.
pub(crate) const EXEC: &str = "exec";
/// Tells a hook which hook point it runs for.
pub(crate) const HOOK_VAR: &str = "LEVELHEAD_HOOK";

/// The usual size of an environment, in bytes.
const ENVIRON_LEN: usize = 4_096;

/// Whether a recorded process is still running.
#[derive(Debug)]
pub(crate) enum Liveness {
    /// It is running. The pidfd refers to this process even if its id is reused later.
    Running(OwnedFd),
    /// It has exited. Its id may belong to another process by now.
    Gone,
}

/// Checks whether `process` is still running.
pub(crate) fn liveness(process: &Process, attempt: Uuid) -> Result<Liveness, Problem> {
    let Some(pid) = process.pid() else { return Ok(Liveness::Gone) };
    if process.boot != boot_id()? {
        return Ok(Liveness::Gone);
    }
    let Some(fd) = hold(pid, process.start)? else { return Ok(Liveness::Gone) };
    let contradicted =
        environment(pid).is_some_and(|env| EnvMarkers::of(&env).contradicts(attempt));
    Ok(if contradicted { Liveness::Gone } else { Liveness::Running(fd) })
}

/// Reads the environment of a process, waiting until `deadline` for the kernel to set it up. On a
/// busy machine that can take a long time after `execve`.
pub(crate) fn settled_environment(pid: Pid, deadline: Instant) -> Result<Option<Vec<u8>>, Problem> {
    loop {
        let env = environment(pid);
        if env.as_ref().is_none_or(|env| !env.is_empty()) {
            return Ok(env);
        }
        if !stat(pid)?.is_some_and(|stat| stat.in_execve) {
            // It may have been set up between the two reads.
            return Ok(environment(pid));
        }
        if Instant::now() >= deadline {
            return Ok(env);
        }
        thread::yield_now();
    }
}

/// `None` for a process of another user, which cannot be one of ours.
fn environment(pid: Pid) -> Option<Vec<u8>> {
    read_whole(&proc_path(pid, "environ"), ENVIRON_LEN).ok()
}

/// The Levelhead variables in the environment of a process.
#[derive(Debug, Default)]
pub(crate) struct EnvMarkers {
    /// Usually one, but a program may set a variable twice.
    attempts: Vec<Vec<u8>>,
    pub(crate) role: Role,
    pub(crate) lease: Option<Vec<u8>>,
}

impl EnvMarkers {
    pub(crate) fn of(env: &[u8]) -> Self {
        let mut markers = Self::default();
        for entry in env.split(|byte| *byte == 0) {
            let mut halves = entry.splitn(2, |byte| *byte == b'=');
            let (Some(name), Some(value)) = (halves.next(), halves.next()) else { continue };
            if name == ATTEMPT_VAR.as_bytes() {
                markers.attempts.push(value.to_vec());
            } else if name == VERIFY_VAR.as_bytes() {
                markers.role = match str::from_utf8(value) {
                    Ok(PROBES) => Role::ANY_PROBE,
                    Ok(EXEC) => Role::EXEC,
                    _ => Role::Command,
                };
            } else if name == LEASE_VAR.as_bytes() {
                markers.lease = Some(value.to_vec());
            }
        }
        markers
    }

    pub(crate) fn carries(&self, attempt: Uuid) -> bool {
        self.attempts.iter().any(|known| known == attempt.to_string().as_bytes())
    }

    fn contradicts(&self, attempt: Uuid) -> bool {
        let attempt = attempt.to_string();
        self.attempts.iter().any(|known| known != attempt.as_bytes())
    }
}
