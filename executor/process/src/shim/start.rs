//! Starts one process in the shim.
//!
//! The shim forks and goes back to its loop. The child reports a failure through a pipe that
//! `execve` closes, so a slow start delays no other node.

use std::{
    convert::Infallible,
    fs::File,
    io::{self, PipeReader, PipeWriter, Read as _, Write as _},
    os::fd::AsFd as _,
    path::Path,
};

use executor_os::{
    identity::{Process, identify},
    ports::hold_for_node,
    sys,
    tag::Tag,
};
use executor_plugin::output::open_log;
use rustix::{
    process::{self, Pid, Signal},
    stdio,
};
use serde_json::json;

use super::{
    protocol::{Record, Reply, Start, Step},
    server::{Id, Server},
    stream::{Stream, pipe},
};
use crate::{
    bootstrap::streams,
    lease::files::{LeaseDir, ShimFacts},
    tree::{Cgroup, Quota},
};

/// Where the exit status of a child goes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// Into `process.json`.
    Workload,
    /// Into `hook.exit`, and to the client.
    Hook,
    /// To the client.
    Command,
    /// Nowhere: its start was reported as failed.
    Failed,
}

/// A process that the shim started and has not reaped.
pub(crate) struct Child {
    pub(super) pid: Pid,
    pub(super) process: Process,
    pub(super) lease: String,
    pub(super) tag: Tag,
    pub(super) kind: Kind,
    pub(super) client: Id,
    pub(super) cgroup: Option<Cgroup>,
    /// Its cgroups in cgroup v1 hierarchies, which only carry limits.
    pub(super) legacy_cgroups: Vec<Cgroup>,
    pub(super) streams: Vec<Id>,
    /// The error pipe, until the program is executed.
    pub(super) errors: Option<(Id, PipeReader)>,
}

impl Child {
    pub(super) fn dir(&self) -> LeaseDir {
        LeaseDir::new(self.lease.as_str().into())
    }
}

impl Server {
    /// Handles a `Start` request. The reply follows in [`Self::finish_start`], unless the start
    /// fails at once.
    pub(super) fn start(&mut self, client: Id, start: &Start) {
        if let Err(error) = self.try_start(client, start) {
            self.reply(client, &Reply::failed(Step::Setup, &error));
        }
    }

    fn try_start(&mut self, client: Id, start: &Start) -> io::Result<()> {
        let stdin = if start.launch.open_stdin { pipe()?.1 } else { File::open("/dev/null")? };
        let (mut streams, mut outputs, mut pipes) = (Vec::new(), Vec::new(), Vec::new());
        for name in &start.launch.logs {
            let (read, write) = pipe()?;
            let stream = Stream::new(read, Path::new(&start.lease).join(name), start.log_max_bytes);
            pipes.push(stream.inode()?);
            // If the start fails, the stream reaches end of file and is removed like any other.
            let id = self.register(&stream)?;
            self.streams.insert(id, stream);
            streams.push(id);
            outputs.push(write);
        }
        let (errors, report) = io::pipe()?;
        let id = self.register(&errors)?;
        let (shim, legacy_cgroups) = (process::getpid(), self.create_legacy_cgroups(start)?);
        let unified = start.launch.quotas.iter().find(|quota| quota.is_unified);
        let (forked, cgroup) = self.fork(start, unified)?;
        let Some(pid) = forked else {
            become_program(start, shim, &legacy_cgroups, &stdin, &outputs, report)
        };
        drop((stdin, outputs, report));
        let recorded = identify(pid).map_err(io::Error::from).and_then(|process| {
            let cgroups_in = cgroup.as_ref().and(self.cgroups_in.clone());
            let cgroups_in = unified.map(|quota| quota.parent.clone()).or(cgroups_in);
            let (log_max_bytes, socket) = (start.log_max_bytes, Some(self.socket.clone()));
            let facts = ShimFacts { pipes, log_max_bytes, cgroups_in, socket };
            write_record(start, &process, &facts).map(|()| process)
        });
        let process = match recorded {
            Ok(process) => process,
            Err(error) => {
                // A workload that cannot be recorded could not be found again.
                process::kill_process(pid, Signal::KILL).unwrap_or_default();
                self.stale_cgroups.extend(cgroup.into_iter().chain(legacy_cgroups));
                self.close(errors);
                return Err(error);
            }
        };
        let kind = match &start.record {
            Record::Nothing => Kind::Command,
            Record::Hook => Kind::Hook,
            Record::Workload { ports, .. } => {
                self.ports.extend(streams.first().map(|id| (*id, hold_for_node(ports))));
                Kind::Workload
            }
        };
        let (lease, tag, errors) = (start.lease.clone(), start.tag, Some((id, errors)));
        self.starting.insert(id, process.pid);
        let child = Child {
            pid,
            process,
            lease,
            tag,
            kind,
            client,
            cgroup,
            legacy_cgroups,
            streams,
            errors,
        };
        self.children.insert(child.process.pid, child);
        Ok(())
    }

    fn create_legacy_cgroups(&mut self, start: &Start) -> io::Result<Vec<Cgroup>> {
        let mut created: Vec<Cgroup> = Vec::new();
        for quota in start.launch.quotas.iter().filter(|quota| !quota.is_unified) {
            let cgroup = Cgroup::new(&quota.parent, &start.lease, start.tag);
            let limited = cgroup.create().and_then(|_| quota.apply(&cgroup));
            created.push(cgroup);
            limited.inspect_err(|_| self.stale_cgroups.append(&mut created))?;
        }
        Ok(created)
    }

    /// Forks into a new cgroup with limits. A node never runs without its limits.
    fn fork_limited(
        &self,
        start: &Start,
        quota: &Quota,
    ) -> io::Result<(Option<Pid>, Option<Cgroup>)> {
        quota.prepare_parent()?;
        let cgroup = Cgroup::new(&quota.parent, &start.lease, start.tag);
        let dir = cgroup.create()?;
        let forked = quota.apply(&cgroup).and_then(|()| self.thread.fork(Some(dir.as_fd())));
        if forked.is_err() {
            cgroup.remove();
        }
        Ok((forked?, Some(cgroup)))
    }

    /// Forks into a new cgroup if possible, and without one otherwise.
    fn fork(
        &mut self,
        start: &Start,
        quota: Option<&Quota>,
    ) -> io::Result<(Option<Pid>, Option<Cgroup>)> {
        if let Some(quota) = quota {
            return self.fork_limited(start, quota);
        }
        if let Some(parent) = &self.cgroups_in {
            let cgroup = Cgroup::new(parent, &start.lease, start.tag);
            match cgroup.create().and_then(|dir| self.thread.fork(Some(dir.as_fd()))) {
                Ok(forked) => return Ok((forked, Some(cgroup))),
                Err(error) => {
                    cgroup.remove();
                    let may_pass = [
                        libc::EEXIST,
                        libc::EAGAIN,
                        libc::ENOMEM,
                        libc::EMFILE,
                        libc::ENOENT,
                        libc::ENODEV,
                    ];
                    if !error.raw_os_error().is_some_and(|errno| may_pass.contains(&errno)) {
                        self.cgroups_in = None;
                    }
                }
            }
        }
        Ok((self.thread.fork(None)?, None))
    }

    /// Replies to a `Start` request, once the child has executed its program or exited.
    pub(super) fn finish_start(&mut self, id: Id) {
        let child = self.starting.remove(&id).and_then(|pid| self.children.get_mut(&pid));
        let Some(child) = child else { return };
        let Some((_, mut errors)) = child.errors.take() else { return };
        let mut report = Vec::new();
        drop(errors.read_to_end(&mut report));
        let mut failure: Option<Reply> = serde_json::from_slice(&report).ok();
        if failure.is_none()
            && child.kind == Kind::Workload
            && let Err(problem) = child.dir().confirm_started()
        {
            process::kill_process(child.pid, Signal::KILL).unwrap_or_default();
            failure = Some(Reply::failed(Step::Setup, &problem.into()));
        }
        if failure.is_some() {
            child.kind = Kind::Failed;
        }
        let (client, reply) =
            (child.client, failure.unwrap_or(Reply::Started(child.process.clone())));
        self.reply(client, &reply);
        self.close(errors);
    }
}

/// Writes the record of a workload into its `starting` marker.
fn write_record(start: &Start, process: &Process, facts: &ShimFacts) -> io::Result<()> {
    let Record::Workload { fields, .. } = &start.record else { return Ok(()) };
    let mut fields = fields.clone();
    fields.insert("process".to_owned(), json!(process));
    fields.insert("shim".to_owned(), json!(facts));
    Ok(LeaseDir::new(start.lease.as_str().into()).write_starting(&fields)?)
}

/// Runs in the forked child.
fn become_program(
    start: &Start,
    shim: Pid,
    cgroups: &[Cgroup],
    stdin: &File,
    outputs: &[File],
    mut report: PipeWriter,
) -> ! {
    let entered = cgroups.iter().try_for_each(Cgroup::enter);
    let entered = entered.map_err(|error| Reply::failed(Step::Setup, &error));
    let Err(failure) = entered.and_then(|()| execute(start, shim, stdin, outputs));
    drop(report.write_all(&serde_json::to_vec(&failure).unwrap_or_default()));
    sys::exit_now(127)
}

fn execute(start: &Start, shim: Pid, stdin: &File, outputs: &[File]) -> Result<Infallible, Reply> {
    let launch = &start.launch;
    let set_up = || -> io::Result<()> {
        start.tag.apply();
        process::setsid()?;
        // The log files show that a start came this far, even if nothing else was recorded.
        for name in &launch.logs {
            open_log(&Path::new(&start.lease).join(name))?;
        }
        stdio::dup2_stdin(stdin)?;
        outputs.first().map(stdio::dup2_stdout).transpose()?;
        outputs.last().map(stdio::dup2_stderr).transpose()?;
        if let Some(paths) = &launch.streams {
            streams::adopt(paths, launch.user.as_ref())?;
        }
        start.limits.apply()?;
        let has_shim = process::getppid() == Some(shim);
        if has_shim { Ok(()) } else { Err(io::ErrorKind::BrokenPipe.into()) }
    };
    set_up().map_err(|error| Reply::failed(Step::Setup, &error))?;
    process::chdir(&launch.workdir).map_err(|errno| Reply::failed(Step::Workdir, &errno.into()))?;
    if let Some(user) = &launch.user {
        let switched = sys::switch_user(user.uid, user.gid, &user.groups);
        switched.map_err(|error| Reply::failed(Step::User, &error))?;
    }
    sys::unblock_signals();
    Err(Reply::failed(Step::Execute, &sys::execute(&launch.program, &launch.argv, &launch.env)))
}
