//! Checks whether a process is still the one that was started.
//!
//! Process ids are reused, so a process is identified by its id, its start time and the boot id.
//! The attempt UUID in its environment can only disprove a match, because programs may overwrite
//! their environment. If the driver died before it recorded the process, `tree` searches for the
//! markers that the process carries.

use executor_os::{
    held::{Held, hold},
    identity::{Process, boot_id},
    table::environment,
    tag::Role,
};
use reconciler_model::id::Uuid;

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

/// Whether a recorded process is still running.
#[derive(Debug)]
pub(crate) enum Liveness {
    /// It is running. The value refers to this process even if its id is reused later.
    Running(Held),
    /// It has exited. Its id may belong to another process by now.
    Gone,
}

/// Checks whether `process` is still running.
pub(crate) fn liveness(process: &Process, attempt: Uuid) -> Result<Liveness, Problem> {
    let Some(pid) = process.pid() else { return Ok(Liveness::Gone) };
    if process.boot != boot_id()? {
        return Ok(Liveness::Gone);
    }
    let Some(held) = hold(pid, process.start)? else { return Ok(Liveness::Gone) };
    let contradicted =
        environment(pid).is_some_and(|env| EnvMarkers::of(&env).contradicts(attempt));
    Ok(if contradicted { Liveness::Gone } else { Liveness::Running(held) })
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
