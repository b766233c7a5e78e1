//! Runs `boot.install` and `boot.setup`.
//!
//! Such a command is a child of this process and has a process group of its own. Its identity is noted in
//! the directory's lock file, so that a successor can end it before it starts over.

use std::{
    collections::BTreeMap,
    ffi::OsString,
    fs::{self, File},
    io::Read as _,
    os::unix::{
        fs::FileExt as _,
        process::{CommandExt as _, ExitStatusExt as _},
    },
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::{Duration, Instant},
};

use executor_kit::{program, template::Values};
use executor_os::{
    held::hold,
    identity::{Process, boot_id, identify},
};
use executor_output::SETUP_LOG;
use executor_plugin::permit::Permit;
use executor_secret::{Missing, Secrets};
use executor_source::workdir::CACHE_VAR;
use executor_util::watchdog::Watchdog;
use executor_volume::create_private_dir;
use reconciler_model::{
    desired::NodeSpec,
    effect::ExitStatus,
    id::{LogicalNodeId, Uuid},
};
use rustix::process::{Pid, Signal};

use crate::{
    bootstrap::command::failure,
    context::ProcessContext,
    error::Problem,
    logs::files::setup_log_dir,
    os::exit_status::{KILL_TIMEOUT, deadline_in, send_to_group, wait},
};

/// How often the permit and the disk are checked.
const CHECK_PERIOD: Duration = Duration::from_millis(100);
/// A disk with fewer free bytes counts as full.
const FREE_MIN: u64 = 1 << 20;

/// Kills a setup that had no watchdog, and that a killed driver left running.
pub(super) fn end_interrupted(mut lock: &File) {
    let mut note = Vec::new();
    let noted = lock.read_to_end(&mut note).ok().and_then(|_| serde_json::from_slice(&note).ok());
    let Some(process): Option<Process> = noted else { return };
    if boot_id().is_ok_and(|boot| boot == process.boot)
        && let Some(pid) = process.pid()
        && let Ok(Some(held)) = hold(pid, process.start)
        && send_to_group(pid, Signal::KILL).is_ok()
    {
        drop(wait(&held, deadline_in(KILL_TIMEOUT)));
    }
}

/// The commands that prepare one directory.
pub(super) struct Setup<'a> {
    pub(super) provider: &'a ProcessContext,
    pub(super) spec: &'a NodeSpec,
    pub(super) secrets: Secrets,
    /// The slot whose logs get the output.
    pub(super) slot: &'a LogicalNodeId,
    pub(super) deadline: Instant,
    /// A step that creates a lease has none.
    pub(super) permit: Option<&'a Permit>,
}

/// One of those commands.
pub(super) struct Step<'a> {
    pub(super) key: &'static str,
    pub(super) argv: &'a [String],
    pub(super) dir: &'a Path,
    pub(super) lock: &'a File,
    pub(super) log: &'a Path,
}

impl Setup<'_> {
    pub(super) fn run(&self, step: &Step<'_>) -> Result<(), Problem> {
        let Step { key, dir, log, .. } = *step;
        let mut command = self.command(step)?;
        let open = || File::options().append(true).open(log).map_err(Problem::io("open", log));
        command.stdin(Stdio::null()).stdout(open()?).stderr(open()?).process_group(0);
        let mut child = command.spawn().map_err(Problem::io("run the setup in", dir))?;
        let pid = Pid::from_child(&child);
        let _watchdog = Watchdog::of_group(child.id());
        // An installer may remove its files before it exits, and cannot log to a full disk.
        let mut was_full = false;
        let has_ended = self.wait(step, pid, &mut was_full);
        // The leader is not reaped yet, so its id cannot have been given to another group.
        send_to_group(pid, Signal::KILL)?;
        let status = child.wait().map_err(Problem::io("wait for the setup in", dir))?;
        let signalled = status.signal().map_or(ExitStatus::Unknown, ExitStatus::Signal);
        let ended = has_ended?.then(|| status.code().map_or(signalled, ExitStatus::Code));
        self.secrets.hide(executor_secret::written::in_command(step.argv));
        let what = if was_full || is_full(dir) {
            format!("the disk of {} is full, and `{key}`", self.provider.sources.root().display())
        } else {
            format!("`{key}`")
        };
        failure(&what, ended.as_ref(), log, &self.secrets).map_or(Ok(()), Err)
    }

    fn command(&self, step: &Step<'_>) -> Result<Command, Problem> {
        let inherited = || self.provider.inherited.variables();
        let own = self.variables()?;
        let mut path =
            OsString::from(own.get("PATH").map(|path| format!("{path}:")).unwrap_or_default());
        path.extend(inherited().filter(|(name, _)| *name == "PATH").map(|(_, value)| value));
        let path = super::search_path(self.spec, step.dir, &path);
        let name = step.argv.first().map_or("", String::as_str);
        let program = program::find(name, &[step.dir.to_owned()], &path)
            .map_err(|error| Problem::Workload(format!("`{}` cannot start: {error}", step.key)))?;
        let mut command = Command::new(program);
        command.arg0(name).args(step.argv.iter().skip(1)).current_dir(step.dir);
        command.env_clear().env(CACHE_VAR, self.provider.sources.cache());
        command.envs(inherited()).envs(own).env("PATH", path).env("PWD", step.dir);
        Ok(command)
    }

    /// The group's `PATH` and the variables of `boot.setup_env`. Groups share the result, so it has no others.
    fn variables(&self) -> Result<BTreeMap<String, String>, Problem> {
        let boot = &self.spec.boot;
        let names = self.spec.source().map(|source| source.setup_env).unwrap_or_default();
        let secrets =
            if names.is_empty() { Ok(BTreeMap::new()) } else { self.secrets.resolve(boot) };
        let secrets = secrets.map_err(|missing| Problem::Secrets(Missing::summary(&missing)))?;
        let ports = BTreeMap::new();
        let values = Values::new(self.slot, Uuid::from_bytes([0; 16]), boot, &ports)
            .with_secrets(secrets.clone());
        let mut variables = BTreeMap::new();
        // A folder with a placeholder belongs to one node, and is not found.
        variables.extend(boot.env.get("PATH").map(|path| ("PATH".to_owned(), path.clone())));
        for name in names {
            if let Some(secret) = secrets.get(&name) {
                variables.insert(name, secret.expose().to_owned());
            } else if let Some(text) = boot.env.get(&name) {
                variables.insert(name, values.fill(text)?);
            }
        }
        Ok(variables)
    }

    /// Replaces the log of the slot's last setup.
    pub(super) fn new_log(&self) -> Result<PathBuf, Problem> {
        let dir = setup_log_dir(&self.provider.env.state_dir, self.slot);
        let log = dir.join(SETUP_LOG);
        let create = || {
            create_private_dir(&dir)?;
            executor_volume::error::if_found(fs::remove_file(&log))?;
            File::create(&log)
        };
        create().map_err(Problem::io("create", &log)).map(|_| log)
    }

    /// Returns false at the deadline.
    fn wait(&self, step: &Step<'_>, pid: Pid, was_full: &mut bool) -> Result<bool, Problem> {
        let process = identify(pid)?;
        let Some(held) = hold(pid, process.start)? else { return Ok(true) };
        if let Ok(note) = serde_json::to_vec(&process) {
            let noted = step.lock.set_len(0).and_then(|()| step.lock.write_all_at(&note, 0));
            noted.map_err(Problem::io("write beside", step.dir))?;
        }
        while !wait(&held, self.deadline.min(deadline_in(CHECK_PERIOD)))? {
            *was_full |= is_full(step.dir);
            if let Some(Err(revoked)) = self.permit.map(Permit::check) {
                return Err(Problem::Workload(format!("`{}` was killed: {revoked}", step.key)));
            }
            if Instant::now() >= self.deadline {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

fn is_full(dir: &Path) -> bool {
    rustix::fs::statvfs(dir).is_ok_and(|disk| {
        disk.f_bavail.saturating_mul(disk.f_frsize) < FREE_MIN
            || (disk.f_files > 0 && disk.f_favail == 0)
    })
}
