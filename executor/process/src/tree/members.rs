//! Decides which processes belong to a lease, and stops them.

use std::{
    collections::BTreeSet, ffi::OsStr, os::unix::ffi::OsStrExt as _, path::Path, time::Instant,
};

use executor_os::{
    cgroup::Cgroup,
    descendants::descendants,
    held::{Held, hold},
    table::{Stat, stat},
    tag::{Role, Tag},
};
use executor_plugin::Stopped;
use reconciler_model::{desired::ProbeKind, id::Uuid};
use rustix::process::{Pid, Signal};

use super::process_table::{Entry, ProcessTable};
use crate::{
    error::Problem,
    lease::files::LeaseDir,
    os::exit_status::{KILL_TIMEOUT, deadline_in, send, wait},
};

/// A killed process may have forked just before. A tree that is not empty after this many rounds is
/// a fork bomb.
const ROUNDS_MAX: u32 = 16;

/// A live process of a lease.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Member {
    pub(crate) pid: Pid,
    pub(crate) stat: Stat,
    pub(crate) role: Role,
}

/// The processes of one lease, or of one role on it.
pub(crate) struct Tree<'a> {
    process_table: &'a ProcessTable,
    dir: &'a LeaseDir,
    attempt: Uuid,
    tag: Tag,
    only: Option<Role>,
    cgroups: Vec<(Role, Cgroup)>,
    /// The session that the main process led, and whether its id is known not to have been reused.
    session: Option<(i32, bool)>,
    /// Processes that were seen below the main process, by id and start time.
    known: BTreeSet<(i32, u64)>,
    /// A process group that already got a stop signal.
    signalled: Option<(i32, Signal)>,
}

impl<'a> Tree<'a> {
    /// All processes of the lease, or `only` those of one role.
    pub(crate) fn new(
        process_table: &'a ProcessTable,
        dir: &'a LeaseDir,
        attempt: Uuid,
        only: Option<Role>,
    ) -> Self {
        let tag = Tag::new(&dir.mark(), attempt, Role::Workload);
        let (cgroups, known) = (Vec::new(), BTreeSet::new());
        Self {
            process_table,
            dir,
            attempt,
            tag,
            only,
            cgroups,
            session: None,
            known,
            signalled: None,
        }
    }

    /// Adds the session of the main process. Unless it `is_recent`, it counts only if another
    /// member is in it.
    pub(crate) const fn add_session(&mut self, leader: Pid, is_recent: bool) {
        self.session = Some((leader.as_raw_nonzero().get(), is_recent));
    }

    /// Adds the main process, which is running, with its session.
    pub(crate) fn add_main(&mut self, pid: Pid, start: u64) {
        self.known.insert((pid.as_raw_nonzero().get(), start));
        self.add_session(pid, true);
    }

    /// Adds the present descendants of a running process, which cannot be traced to it once it has
    /// exited.
    pub(crate) fn add_descendants(&mut self, of: Pid) {
        let identify = |pid: Pid| Some((pid.as_raw_nonzero().get(), stat(pid).ok()??.start));
        self.known.extend(descendants(of).into_iter().filter_map(identify));
    }

    /// True if one of the processes from [`Self::add_descendants`] still runs.
    pub(crate) fn has_known_members(&self) -> bool {
        self.known.iter().any(|&(pid, start)| {
            let stat = Pid::from_raw(pid).and_then(|pid| stat(pid).ok()?);
            stat.is_some_and(|stat| stat.start == start && !stat.dead)
        })
    }

    /// Notes that a process group got `signal`. Many programs skip their graceful shutdown on a
    /// second signal.
    pub(crate) const fn note_signalled(&mut self, group: Pid, signal: Signal) {
        self.signalled = Some((group.as_raw_nonzero().get(), signal));
    }

    /// The live members, oldest first. Reads the whole process table.
    pub(crate) fn members(&self) -> Result<Vec<Member>, Problem> {
        let snapshot = self.process_table.since(Instant::now())?;
        let listed = |(role, cgroup): &(Role, Cgroup)| (*role, cgroup.processes());
        let in_cgroups: Vec<_> = self.cgroups.iter().map(listed).collect();
        let (mut members, mut others) = (Vec::new(), Vec::new());
        for entry in &snapshot.entries {
            let by_cgroup = in_cgroups.iter().find(|(_, pids)| pids.contains(&entry.pid));
            match by_cgroup.map(|(role, _)| *role).or_else(|| self.role_of(entry)) {
                Some(role) => members.push(Member { pid: entry.pid, stat: entry.stat, role }),
                None => others.push(entry),
            }
        }
        // A main process with a terminal leads only its process group.
        let is_led_by = |stat: &Stat, id: i32| stat.session == id || stat.group == id;
        let session = self.session.filter(|&(id, is_recent)| {
            let is_reused = others.iter().any(|entry| entry.pid.as_raw_nonzero().get() == id);
            !is_reused && (is_recent || members.iter().any(|member| is_led_by(&member.stat, id)))
        });
        let in_session =
            |entry: &mut &Entry| session.is_some_and(|(id, _)| is_led_by(&entry.stat, id));
        let member = |entry: &Entry, role| Member { pid: entry.pid, stat: entry.stat, role };
        let role = self.only.unwrap_or_default();
        members.extend(others.extract_if(.., in_session).map(|entry| member(entry, role)));
        let mut next = 0;
        while let Some(Member { pid, role, .. }) = members.get(next).copied() {
            let is_child = |entry: &mut &Entry| entry.stat.parent == pid.as_raw_nonzero().get();
            members.extend(others.extract_if(.., is_child).map(|entry| member(entry, role)));
            next += 1;
        }
        members.retain(|member| self.only.is_none_or(|only| only == member.role));
        members.sort_by_key(|member| member.stat.start);
        Ok(members)
    }

    fn role_of(&self, entry: &Entry) -> Option<Role> {
        if let Some(tag) = entry.tag.filter(|tag| tag.is_same_lease(self.tag)) {
            return Some(tag.role());
        }
        let is_here = |lease: &[u8]| lease == self.dir.path().as_os_str().as_bytes();
        if entry.markers.carries(self.attempt) && entry.markers.lease.as_deref().is_none_or(is_here)
        {
            return Some(entry.markers.role);
        }
        let has_file = entry.files.iter().any(|file| file.parent() == Some(self.dir.path()));
        let is_known = self.known.contains(&(entry.pid.as_raw_nonzero().get(), entry.stat.start));
        (has_file || is_known).then_some(Role::Workload)
    }

    /// Sends SIGTERM to the members, and SIGKILL to those that are left at `deadline`. Returns when
    /// all are gone.
    ///
    /// `cgroups_in` is the parent of the lease's cgroups, if that was recorded.
    pub(crate) fn stop(
        mut self,
        deadline: Instant,
        cgroups_in: Option<&Path>,
    ) -> Result<Stopped, Problem> {
        let probes = (0..).zip(ProbeKind::ALL).map(|(kind, _)| Role::Probe(kind));
        let roles = [Role::Workload, Role::Command].into_iter().chain(probes);
        let roles = roles.filter(|role| self.only.is_none_or(|only| only == *role));
        if let Some(parent) = cgroups_in.map(Path::to_owned).or_else(Cgroup::own_dir) {
            let cgroup =
                |role| (role, Cgroup::new(&parent, self.dir.name(), self.tag.with_role(role)));
            self.cgroups = roles.map(cgroup).collect();
        }
        let (mut stopped, mut kills) = (Stopped::Gracefully, 0);
        while kills < ROUNDS_MAX {
            let members = self.members()?;
            // A process that forked and exited during the snapshot is missed by it, but not by its
            // cgroup.
            let is_empty =
                |(_, cgroup): &(Role, Cgroup)| cgroup.remove() || cgroup.processes().is_empty();
            if members.is_empty() && self.cgroups.iter().all(is_empty) {
                return Ok(stopped);
            }
            let held = hold_all(&members)?;
            if Instant::now() < deadline {
                for (member, process) in held.iter().filter(|(member, _)| !self.got_signal(member))
                {
                    send(member.pid, process, Signal::TERM)?;
                    send(member.pid, process, Signal::CONT)?;
                }
                held.iter().try_for_each(|(_, process)| wait(process, deadline).map(drop))?;
                continue;
            }
            for (_, cgroup) in &self.cgroups {
                cgroup.kill();
            }
            kill_all(&held)?;
            (stopped, kills) = (Stopped::Killed, kills + 1);
        }
        Err(Problem::Workload(
            "the node's processes fork faster than they can be killed".to_owned(),
        ))
    }

    /// A shell makes its background jobs ignore SIGINT and SIGQUIT, so those still need SIGTERM.
    fn got_signal(&self, member: &Member) -> bool {
        self.signalled.is_some_and(|(group, signal)| {
            member.stat.group == group && !member.stat.ignores(signal)
        })
    }
}

/// Kills every probe of the leases in `state_dir`.
pub(crate) fn kill_probes_in(
    process_table: &ProcessTable,
    state_dir: &Path,
) -> Result<(), Problem> {
    let is_here = |lease: &[u8]| Path::new(OsStr::from_bytes(lease)).parent() == Some(state_dir);
    let snapshot = process_table.since(Instant::now())?;
    let probes = snapshot.entries.iter().filter(|Entry { markers, .. }| {
        markers.role == Role::ANY_PROBE && markers.lease.as_deref().is_some_and(is_here)
    });
    let member =
        |entry: &Entry| Member { pid: entry.pid, stat: entry.stat, role: entry.markers.role };
    kill_all(&hold_all(&probes.map(member).collect::<Vec<_>>())?)
}

/// Holds each member that still exists.
fn hold_all(members: &[Member]) -> Result<Vec<(Member, Held)>, Problem> {
    let mut held = Vec::new();
    for member in members {
        held.extend(hold(member.pid, member.stat.start)?.map(|process| (*member, process)));
    }
    Ok(held)
}

fn kill_all(held: &[(Member, Held)]) -> Result<(), Problem> {
    // One that may not be signalled (it was started by `sudo`) does not save the others.
    let sent = held.iter().map(|(member, process)| send(member.pid, process, Signal::KILL));
    sent.collect::<Vec<_>>().into_iter().collect::<Result<(), _>>()?;
    let deadline = deadline_in(KILL_TIMEOUT);
    for (member, process) in held {
        if !wait(process, deadline)? {
            return Err(Problem::Unkillable { pid: member.pid.as_raw_nonzero().get() });
        }
    }
    Ok(())
}
