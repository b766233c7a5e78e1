//! Runs verify commands, hooks and probes to their end.
//!
//! When a command exits or times out, every process that it started is killed too.

use std::{path::Path, sync::Arc, time::Instant};

use executor_os::{identity::Process, tag::Role};
use executor_secret::Secrets;
use reconciler_model::{effect::ExitStatus, id::Uuid};
use rustix::process::Signal;

use super::launch::Launch;
use crate::{
    context::{AttemptLock, ProcessContext},
    error::Problem,
    lease::files::LeaseDir,
    logs::files,
    os::{
        exit_status::{KILL_TIMEOUT, deadline_in, send, wait},
        identity::{Liveness, liveness},
    },
    shim::Spawned,
    tree::Tree,
};

/// A command on a lease.
pub(crate) struct Run<'a> {
    pub(crate) provider: &'a ProcessContext,
    pub(crate) dir: &'a LeaseDir,
    pub(crate) attempt: Uuid,
    pub(crate) role: Role,
    /// The lock through which a cancel kills the command.
    pub(crate) attempt_lock: Option<&'a AttemptLock>,
    pub(crate) deadline: Instant,
}

impl Run<'_> {
    /// Runs a verify command or a probe; `None` if it timed out.
    pub(crate) fn command(&self, launch: Launch) -> Result<Option<ExitStatus>, Problem> {
        self.run(launch, false, |_| Ok(()))
    }

    /// Runs a hook; `None` if it timed out. If `started` fails, the hook is killed and fails with
    /// the same error.
    pub(crate) fn hook(
        &self,
        launch: Launch,
        started: impl FnOnce(&Process) -> Result<(), Problem>,
    ) -> Result<Option<ExitStatus>, Problem> {
        self.run(launch, true, started)
    }

    fn run(
        &self,
        launch: Launch,
        is_hook: bool,
        started: impl FnOnce(&Process) -> Result<(), Problem>,
    ) -> Result<Option<ExitStatus>, Problem> {
        let mut tree =
            Tree::new(&self.provider.process_table, self.dir, self.attempt, Some(self.role));
        let spawned =
            self.provider.shim.start_command(self.dir, self.attempt, self.role, launch, is_hook);
        let outcome = match spawned {
            Ok(spawned) => {
                spawned.process.pid().into_iter().for_each(|pid| tree.add_session(pid, true));
                started(&spawned.process).and_then(|()| self.wait(spawned))
            }
            Err(lost @ Problem::ShimLost(_)) => Err(lost),
            Err(problem) => return Err(problem),
        };
        self.attempt_lock.inspect(|attempt_lock| attempt_lock.note_command(None));
        if !matches!(outcome, Ok((_, Some(false)))) {
            tree.stop(Instant::now(), None)?;
        }
        outcome.map(|(status, _)| status)
    }

    /// Returns the exit status, unless the command timed out, and whether it left processes behind.
    fn wait(&self, mut spawned: Spawned) -> Result<(Option<ExitStatus>, Option<bool>), Problem> {
        let running = match liveness(&spawned.process, self.attempt)? {
            Liveness::Running(held) => spawned.process.pid().map(|pid| (pid, Arc::new(held))),
            Liveness::Gone => None,
        };
        self.attempt_lock.inspect(|attempt_lock| attempt_lock.note_command(running.clone()));
        match (spawned.wait(self.deadline), running) {
            (Ok(Some(ended)), _) => Ok((Some(ended.status), ended.leftovers)),
            (Ok(None), Some((pid, held))) if !wait(&held, Instant::now())? => {
                send(pid, &held, Signal::KILL)?;
                let ended = spawned.wait(deadline_in(KILL_TIMEOUT)).ok().flatten();
                Ok((None, ended.and_then(|ended| ended.leftovers)))
            }
            // It exited in time, but the shim has not reported that yet.
            (Ok(None), _) => {
                let ended = spawned.wait(deadline_in(KILL_TIMEOUT))?;
                Ok(ended.map_or((None, None), |ended| (Some(ended.status), ended.leftovers)))
            }
            // The shim was killed. The command may still finish its work, although its status is
            // lost.
            (Err(lost), running) => {
                running.map(|(_, held)| wait(&held, self.deadline)).transpose()?;
                Err(lost)
            }
        }
    }
}

/// The failure of a command that ended with `ended`, including its last lines. `None` if it
/// succeeded.
pub(crate) fn failure(
    what: &str,
    ended: Option<&ExitStatus>,
    log: &Path,
    secrets: &Secrets,
) -> Option<Problem> {
    let how = match ended {
        Some(ExitStatus::Code(0)) => return None,
        Some(ExitStatus::Code(code)) => format!("exited with {code}"),
        Some(ExitStatus::Signal(signal)) => format!("was killed by signal {signal}"),
        Some(ExitStatus::Unknown) => "exited with an unknown status".to_owned(),
        None => "timed out".to_owned(),
    };
    let text = format!("{what} {how}: {}", files::tail_of(log, secrets));
    Some(Problem::Workload(text.trim_end_matches([':', ' ']).to_owned()))
}
