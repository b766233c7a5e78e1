//! Starts one process in the shim: gives it pipes and cgroups, records it, and replies.

use std::{
    fs::File,
    io::{self, PipeReader, Read as _},
    os::fd::AsFd as _,
    path::Path,
};

use executor_os::{
    identity::{Process, identify},
    ports::hold_for_node,
    tag::Tag,
};
use rustix::process::{self, Pid, Signal};
use serde_json::json;

use super::{
    protocol::{Record, Reply, Start, Step},
    server::{Id, Server},
    spawn::{Progress, Spawn},
    stream::{Stream, pipe},
    terminal::Terminal,
};
use crate::{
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
    /// Completes the record of a child that has executed its program or failed. Returns the reply.
    fn confirm(&mut self, mut failure: Option<Reply>) -> Reply {
        if failure.is_none()
            && self.kind == Kind::Workload
            && let Err(problem) = self.dir().confirm_started()
        {
            process::kill_process(self.pid, Signal::KILL).unwrap_or_default();
            failure = Some(Reply::failed(Step::Setup, &problem.into()));
        }
        if failure.is_some() {
            self.kind = Kind::Failed;
        }
        failure.unwrap_or_else(|| Reply::Started(self.process.clone()))
    }

    pub(super) fn dir(&self) -> LeaseDir {
        LeaseDir::new(self.lease.as_str().into())
    }
}

impl Server {
    /// Handles a `Start` request. For a fork, the reply follows in [`Self::finish_start`].
    pub(super) fn start(&mut self, client: Id, start: &Start) {
        if let Err(error) = self.try_start(client, start) {
            self.reply(client, &Reply::failed(Step::Setup, &error));
        }
    }

    fn try_start(&mut self, client: Id, start: &Start) -> io::Result<()> {
        let stdin = start.launch.open_stdin.then(pipe).transpose()?.map(|(_, both)| both);
        let (streams, mut outputs, pipes) = self.open_logs(start)?;
        let terminal = start.launch.terminal;
        let stdin = if terminal { outputs.first() } else { stdin.as_ref() };
        let legacy_cgroups = self.create_legacy_cgroups(start)?;
        let unified = start.launch.quotas.iter().find(|quota| quota.is_unified);
        let spawn = Spawn::new(start, [stdin, outputs.first(), outputs.last()], &legacy_cgroups);
        let ((pid, progress), cgroup) = self.spawn(start, &spawn, unified)?;
        let recorded = identify(pid).map_err(io::Error::from).and_then(|process| {
            let cgroups_in = cgroup.as_ref().and(self.cgroups_in.clone());
            let cgroups_in = unified.map(|quota| quota.parent.clone()).or(cgroups_in);
            let (log_max_bytes, socket) = (start.log_max_bytes, Some(self.socket.clone()));
            let facts = ShimFacts { pipes, log_max_bytes, cgroups_in, socket, terminal };
            write_record(start, &process, &facts)?;
            Ok(match progress {
                Progress::Over(failure) => (process, None, failure),
                Progress::Pending(errors, leader) => {
                    let id = self.register(&errors)?;
                    if terminal
                        && let Some(peer) = outputs.pop()
                        && let Some(terminal) =
                            streams.first().and_then(|id| self.terminals.get_mut(id))
                    {
                        terminal.occupy(pid, leader, peer);
                    }
                    (process, Some((id, errors)), None)
                }
            })
        });
        let (process, errors, failure) = match recorded {
            Ok(recorded) => recorded,
            Err(error) => {
                // A workload that cannot be recorded could not be found again.
                process::kill_process(pid, Signal::KILL).unwrap_or_default();
                self.stale_cgroups.extend(cgroup.into_iter().chain(legacy_cgroups));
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
        let (lease, tag) = (start.lease.clone(), start.tag);
        let mut child = Child {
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
        match child.errors {
            Some((id, _)) => drop(self.starting.insert(id, child.process.pid)),
            None => self.reply(client, &child.confirm(failure)),
        }
        self.children.insert(child.process.pid, child);
        Ok(())
    }

    /// Makes a pipe for each log, or one terminal. Returns their ids, the child's ends, and the
    /// inodes of the pipes.
    fn open_logs(&mut self, start: &Start) -> io::Result<(Vec<Id>, Vec<File>, Vec<u64>)> {
        if start.launch.terminal {
            let (terminal, peer) = Terminal::open(start)?;
            let id = self.register(&terminal)?;
            self.terminals.insert(id, terminal);
            return Ok((vec![id], vec![peer], Vec::new()));
        }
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
        Ok((streams, outputs, pipes))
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

    /// Spawns into a new cgroup with limits. A node never runs without its limits.
    fn spawn_limited(
        &self,
        start: &Start,
        spawn: &Spawn<'_>,
        quota: &Quota,
    ) -> io::Result<((Pid, Progress), Option<Cgroup>)> {
        quota.prepare_parent()?;
        let cgroup = Cgroup::new(&quota.parent, &start.lease, start.tag);
        let dir = cgroup.create()?;
        let spawned = quota.apply(&cgroup).and_then(|()| spawn.run(self, Some(dir.as_fd())));
        if spawned.is_err() {
            cgroup.remove();
        }
        Ok((spawned?, Some(cgroup)))
    }

    /// Spawns into a new cgroup if possible, and without one otherwise.
    fn spawn(
        &mut self,
        start: &Start,
        spawn: &Spawn<'_>,
        quota: Option<&Quota>,
    ) -> io::Result<((Pid, Progress), Option<Cgroup>)> {
        if let Some(quota) = quota {
            return self.spawn_limited(start, spawn, quota);
        }
        if let Some(parent) = &self.cgroups_in {
            let cgroup = Cgroup::new(parent, &start.lease, start.tag);
            match cgroup.create().and_then(|dir| spawn.run(self, Some(dir.as_fd()))) {
                Ok(spawned) => return Ok((spawned, Some(cgroup))),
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
        Ok((spawn.run(self, None)?, None))
    }

    /// Replies to a `Start` request, once the child has executed its program or exited.
    pub(super) fn finish_start(&mut self, id: Id) {
        let child = self.starting.remove(&id).and_then(|pid| self.children.get_mut(&pid));
        let Some(child) = child else { return };
        let Some((_, mut errors)) = child.errors.take() else { return };
        let mut report = Vec::new();
        drop(errors.read_to_end(&mut report));
        let (client, reply) = (child.client, child.confirm(serde_json::from_slice(&report).ok()));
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
