//! Creates a child of the shim, and turns it into its program.
//!
//! Most children borrow the shim's memory until `execve`, and the shim waits for that. The others
//! are forks, which report a failure through a pipe that `execve` closes.

use std::{
    convert::Infallible,
    ffi::CString,
    fs::File,
    io::{self, PipeReader, Write as _},
    os::fd::BorrowedFd,
};

use executor_os::{
    descendants::adopts_orphans,
    sys::{self, Program},
    tag::Role,
};
use rustix::{
    fs::{Mode, OFlags},
    process::{self, Pid},
    stdio, termios,
};

use super::{
    leader::{self, Leader},
    protocol::{Reply, Start, Step},
    server::Server,
};
use crate::{bootstrap::streams, tree::Cgroup};

/// How far a new child has come.
pub(super) enum Progress {
    /// It has executed its program, or failed with this reply.
    Over(Option<Reply>),
    /// Its error pipe will tell. A child with a terminal may have a leader.
    Pending(PipeReader, Option<Leader>),
}

/// All that a child needs, so that it does not have to allocate.
pub(super) struct Spawn<'a> {
    start: &'a Start,
    program: Program<'a>,
    logs: Vec<CString>,
    /// Standard input, output and error. `None` is `/dev/null`.
    stdio: [Option<&'a File>; 3],
    legacy_cgroups: &'a [Cgroup],
}

impl<'a> Spawn<'a> {
    pub(super) fn new(
        start: &'a Start,
        stdio: [Option<&'a File>; 3],
        legacy_cgroups: &'a [Cgroup],
    ) -> Self {
        let Start { launch, lease, .. } = start;
        let program = Program::new(&launch.program, &launch.argv, &launch.env);
        let logs = launch.logs.iter().flat_map(|name| CString::new(format!("{lease}/{name}")));
        Self { start, program, logs: logs.collect(), stdio, legacy_cgroups }
    }

    /// Creates the child, in `cgroup` if one is given. After an error there is none.
    pub(super) fn run(
        &self,
        shim: &Server,
        cgroup: Option<BorrowedFd<'_>>,
    ) -> io::Result<(Pid, Progress)> {
        // The shim has no use for its own standard streams, so it lends them.
        let spawned = self.replace_stdio(None).and_then(|()| self.create(shim, cgroup));
        // Replacing an open descriptor cannot fail.
        self.replace_stdio(Some(&shim.null)).unwrap_or_default();
        spawned
    }

    /// Sets the standard streams that the child has a file for, to that file or to `other`.
    fn replace_stdio(&self, other: Option<&File>) -> io::Result<()> {
        let [input, output, errors] = self.stdio.map(|file| file.map(|own| other.unwrap_or(own)));
        input.map(stdio::dup2_stdin).transpose()?;
        output.map(stdio::dup2_stdout).transpose()?;
        errors.map(stdio::dup2_stderr).transpose()?;
        Ok(())
    }

    fn create(&self, shim: &Server, cgroup: Option<BorrowedFd<'_>>) -> io::Result<(Pid, Progress)> {
        // Another user must not reach the shim's memory, a memory limit kills all who share it, and
        // opening a person's streams may block.
        let launch = &self.start.launch;
        let is_plain =
            launch.user.is_none() && launch.quotas.is_empty() && launch.streams.is_none();
        if is_plain && !launch.terminal {
            let mut failure = None;
            let mut execute = || failure = self.execute(shim).err();
            if let Some(pid) = shim.thread.vfork(cgroup, &mut execute)? {
                return Ok((pid, Progress::Over(failure)));
            }
        }
        let (errors, mut report) = io::pipe()?;
        if launch.terminal && adopts_orphans() {
            if let Some((pid, leader)) = leader::fork(shim, cgroup)? {
                return Ok((pid, Progress::Pending(errors, Some(leader))));
            }
        } else if let Some(pid) = shim.thread.fork(cgroup)? {
            return Ok((pid, Progress::Pending(errors, None)));
        }
        let Err(failure) = self.execute(shim);
        drop(report.write_all(&serde_json::to_vec(&failure).unwrap_or_default()));
        sys::exit_now(127)
    }

    /// Runs in the child. For a plain launch, nothing here may allocate.
    fn execute(&self, shim: &Server) -> Result<Infallible, Reply> {
        let launch = &self.start.launch;
        self.set_up(shim).map_err(|error| Reply::failed(Step::Setup, &error))?;
        process::chdir(launch.workdir.as_c_str())
            .map_err(|errno| Reply::failed(Step::Workdir, &errno.into()))?;
        if let Some(user) = &launch.user {
            let switched = sys::switch_user(user.uid, user.gid, &user.groups);
            switched.map_err(|error| Reply::failed(Step::User, &error))?;
        }
        sys::unblock_signals();
        Err(Reply::failed(Step::Execute, &self.program.execute()))
    }

    fn set_up(&self, shim: &Server) -> io::Result<()> {
        let Start { tag, launch, limits, .. } = self.start;
        self.legacy_cgroups.iter().try_for_each(Cgroup::enter)?;
        tag.apply();
        if launch.terminal && adopts_orphans() {
            process::setpgid(None, None)?;
            termios::tcsetpgrp(stdio::stdin(), process::getpid())?;
        } else {
            process::setsid()?;
            if launch.terminal {
                process::ioctl_tiocsctty(stdio::stdin())?;
                sys::ignore_hangup();
            }
        }
        // The log files show that a start came this far, even if nothing else was recorded.
        let flags =
            OFlags::WRONLY | OFlags::CREATE | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
        for log in &self.logs {
            rustix::fs::open(log.as_c_str(), flags, Mode::RUSR | Mode::WUSR)?;
        }
        if let Some(mark_file) = &shim.mark_file
            && tag.role() == Role::Workload
        {
            mark_file.open_in(self.start.lease.as_ref())?;
        }
        if let Some(paths) = &launch.streams {
            streams::adopt(paths, launch.user.as_ref())?;
        }
        limits.apply(&shim.limits)?;
        let has_shim = process::getppid() == Some(shim.pid);
        if has_shim { Ok(()) } else { Err(io::ErrorKind::BrokenPipe.into()) }
    }
}
