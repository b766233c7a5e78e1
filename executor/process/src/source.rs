//! Makes the directory of a node's `boot.source`, and runs `boot.setup` in it.
//!
//! A setup is a child of this process and has a process group of its own. Its identity is noted in
//! the directory's lock file, so that a successor can end it before it starts over.

use std::{
    ffi::OsStr,
    fs::{self, File},
    io::{self, Read as _},
    os::unix::{
        fs::FileExt as _,
        process::{CommandExt as _, ExitStatusExt as _},
    },
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use executor_kit::program;
use executor_os::identity::{Process, boot_id, hold, identify};
use executor_plugin::{
    Preparation, Stage, StageSink, output::SETUP_LOG, permit::Permit, volume::create_private_dir,
};
use executor_source::tree_of;
use reconciler_core::{
    desired::NodeSpec,
    effect::ExitStatus,
    id::{GroupId, LogicalNodeId},
};
use rustix::process::{Pid, Signal};

use crate::{
    bootstrap::command::failure,
    context::ProcessContext,
    error::Problem,
    lease::files::parse_lease_name,
    logs::files::setup_log_dir,
    os::exit_status::{KILL_TIMEOUT, deadline_in, send_to_group, wait},
};

/// How soon a setup is killed after its permit has ended.
const PERMIT_CHECK: Duration = Duration::from_millis(100);

/// The key of the directory of `spec`, if it has `boot.source`.
pub(crate) fn key_of(spec: &NodeSpec) -> Option<String> {
    spec.source().and_then(|_| tree_of(spec))
}

/// Makes the directory of a release before any of its nodes exists.
pub(crate) fn prepare(
    provider: &ProcessContext,
    permit: &Permit,
    request: &Preparation,
    report: &StageSink,
) -> Result<(), Problem> {
    let (Some(key), state_dir) = (key_of(&request.spec), &provider.env.state_dir) else {
        return Ok(());
    };
    create_private_dir(state_dir).map_err(Problem::io("create", state_dir))?;
    provider
        .sources
        .note_release(&request.group, &key)
        .map_err(Problem::io("write to", state_dir))?;
    let slot = first_slot(state_dir, &request.group);
    ensure(
        provider,
        &request.spec,
        &slot,
        deadline_in(request.timeout),
        report.as_ref(),
        Some(permit),
    )
}

/// Makes the directory of `spec`, unless it is ready. A setup writes to the logs of `slot`. A
/// step that creates a lease has no `permit`.
pub(crate) fn ensure(
    provider: &ProcessContext,
    spec: &NodeSpec,
    slot: &LogicalNodeId,
    deadline: Instant,
    report: &dyn Fn(Stage),
    permit: Option<&Permit>,
) -> Result<(), Problem> {
    let Some(source) = spec.source() else { return Ok(()) };
    let (Some(id), Some(key)) = (&source.snapshot, key_of(spec)) else {
        return Err(Problem::Invalid(
            "`boot.source` has no snapshot; run `levelhead up`".to_owned(),
        ));
    };
    if provider.sources.is_ready(&key) {
        return Ok(());
    }
    let fill = |dir: &Path, lock: &File| {
        report(Stage::Unpacking);
        provider.snapshots.check_out(id, dir)?;
        if !source.setup.is_empty() {
            report(Stage::Setup);
            let setup = Setup { provider, dir, slot, lock, deadline, permit };
            setup.run(&source.setup).map_err(Failed::Setup)?;
        }
        Ok(())
    };
    provider.sources.ensure(&key, deadline, end_interrupted, fill).map_err(|failed| match failed {
        Failed::Setup(problem) => problem,
        Failed::Files(error) => Problem::Workload(format!("cannot unpack `boot.source`: {error}")),
    })
}

#[derive(Debug, thiserror::Error)]
enum Failed {
    #[error(transparent)]
    Files(#[from] io::Error),
    #[error(transparent)]
    Setup(Problem),
}

/// The slot whose logs a person would read first: the lowest one on this machine.
fn first_slot(state_dir: &Path, group: &GroupId) -> LogicalNodeId {
    let entries = fs::read_dir(state_dir).into_iter().flatten().flatten();
    let slots = entries.filter_map(|it| Some(parse_lease_name(it.file_name().to_str()?)?.0));
    let lowest = slots.filter(|slot| slot.group == *group).min();
    lowest.unwrap_or_else(|| LogicalNodeId::new(group.clone(), 0))
}

/// Adds a shell to a process group, which kills that group once this program has ended in any way.
fn spawn_watchdog(group: Pid) -> io::Result<Child> {
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", "read line; kill -s KILL 0"]).process_group(group.as_raw_nonzero().get());
    shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()
}

/// Kills a setup that had no watchdog, and that a killed driver left running.
fn end_interrupted(mut lock: &File) {
    let mut note = Vec::new();
    let noted = lock.read_to_end(&mut note).ok().and_then(|_| serde_json::from_slice(&note).ok());
    let Some(process): Option<Process> = noted else { return };
    if let Some(pid) = process.pid().filter(|_| boot_id().is_ok_and(|boot| boot == process.boot))
        && let Ok(Some(fd)) = hold(pid, process.start)
        && send_to_group(pid, Signal::KILL).is_ok()
    {
        drop(wait(&fd, deadline_in(KILL_TIMEOUT)));
    }
}

/// One run of `boot.setup`.
struct Setup<'a> {
    provider: &'a ProcessContext,
    dir: &'a Path,
    slot: &'a LogicalNodeId,
    lock: &'a File,
    deadline: Instant,
    permit: Option<&'a Permit>,
}

impl Setup<'_> {
    fn run(&self, argv: &[String]) -> Result<(), Problem> {
        let (log, mut command) = (self.new_log()?, self.command(argv)?);
        let open = || File::options().append(true).open(&log).map_err(Problem::io("open", &log));
        command.stdin(Stdio::null()).stdout(open()?).stderr(open()?).process_group(0);
        let mut child = command.spawn().map_err(Problem::io("run `boot.setup` in", self.dir))?;
        let pid = Pid::from_child(&child);
        let watchdog = spawn_watchdog(pid);
        let has_ended = self.wait(pid);
        // The leader is not reaped yet, so its id cannot have been given to another group.
        send_to_group(pid, Signal::KILL)?;
        if let Err(error) = watchdog.and_then(|mut watchdog| watchdog.wait()) {
            tracing::debug!(%error, "`boot.setup` ran without a watchdog");
        }
        let status = child.wait().map_err(Problem::io("wait for `boot.setup` in", self.dir))?;
        let signalled = status.signal().map_or(ExitStatus::Unknown, ExitStatus::Signal);
        let ended = has_ended?.then(|| status.code().map_or(signalled, ExitStatus::Code));
        let secrets = &self.provider.env.secrets;
        secrets.hide(executor_plugin::secret::written::in_command(argv));
        failure("`boot.setup`", ended.as_ref(), &log, secrets).map_or(Ok(()), Err)
    }

    /// It has none of a group's variables, because groups share its result.
    fn command(&self, argv: &[String]) -> Result<Command, Problem> {
        let inherited = || self.provider.inherited.variables();
        let path = inherited().find(|(name, _)| *name == "PATH").map(|(_, value)| value);
        let name = argv.first().map_or("", String::as_str);
        let program = program::find(name, &[self.dir.to_owned()], path.unwrap_or(OsStr::new("")))
            .map_err(|error| {
            Problem::Workload(format!("`boot.setup` cannot start: {error}"))
        })?;
        let mut command = Command::new(program);
        command.arg0(name).args(argv.iter().skip(1)).current_dir(self.dir);
        command.env_clear().envs(inherited()).env("PWD", self.dir);
        Ok(command)
    }

    /// Replaces the log of the slot's last setup.
    fn new_log(&self) -> Result<PathBuf, Problem> {
        let dir = setup_log_dir(&self.provider.env.state_dir, self.slot);
        let log = dir.join(SETUP_LOG);
        let create = || {
            create_private_dir(&dir)?;
            executor_plugin::volume::error::if_found(fs::remove_file(&log))?;
            File::create(&log)
        };
        create().map_err(Problem::io("create", &log)).map(|_| log)
    }

    /// Returns false at the deadline.
    fn wait(&self, pid: Pid) -> Result<bool, Problem> {
        let fd = rustix::process::pidfd_open(pid, rustix::process::PidfdFlags::empty());
        let fd =
            fd.map_err(|error| Problem::io("watch `boot.setup` in", self.dir)(error.into()))?;
        if let Some(note) = identify(pid).ok().and_then(|it| serde_json::to_vec(&it).ok()) {
            let noted = self.lock.set_len(0).and_then(|()| self.lock.write_all_at(&note, 0));
            noted.map_err(Problem::io("write beside", self.dir))?;
        }
        let Some(permit) = self.permit else { return wait(&fd, self.deadline) };
        while !wait(&fd, self.deadline.min(deadline_in(PERMIT_CHECK)))? {
            if let Err(revoked) = permit.check() {
                return Err(Problem::Workload(format!("`boot.setup` was killed: {revoked}")));
            }
            if Instant::now() >= self.deadline {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
