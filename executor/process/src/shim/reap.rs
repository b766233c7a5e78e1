//! Reaps the shim's children and records how they ended.

use std::io::Write as _;

use executor_os::{
    descendants::adopts_orphans,
    mark_file::MarkFile,
    table::{children, live_processes},
    tag::{Role, Tag},
};
use executor_output::open_log;
use reconciler_model::effect::ExitStatus;
use rustix::process::{self, Pid, Signal, WaitOptions, WaitStatus};

use super::{
    protocol::Reply,
    server::Server,
    start::{Child, Kind},
    terminal::Terminal,
};
use crate::{
    lease::files::{Ended, STREAMS},
    tree::Cgroup,
};

/// An orphan and its tag.
type Orphan = (Pid, Option<Tag>);

impl Server {
    /// Reaps every child that has exited, orphans included.
    pub(super) fn reap(&mut self) {
        let (mut ended, mut reaped_any) = (Vec::new(), false);
        while let Ok(Some((pid, status))) = process::wait(WaitOptions::NOHANG) {
            reaped_any = true;
            let pid = pid.as_raw_nonzero().get();
            if let Some((id, _)) = self.children.get(&pid).and_then(|child| child.errors.as_ref()) {
                self.finish_start(*id);
            }
            ended.extend(self.children.remove(&pid).map(|child| (child, status_of(status))));
        }
        if !reaped_any {
            return;
        }
        let needs_orphans =
            self.is_sweeping || ended.iter().any(|(child, _)| child.cgroup.is_none());
        let orphans = if !adopts_orphans() {
            search_orphans(&ended)
        } else if needs_orphans {
            self.orphans()
        } else {
            None
        };
        for (child, status) in ended {
            self.conclude(child, status, orphans.as_deref());
        }
        self.terminals.values_mut().for_each(Terminal::release_if_vacant);
        self.is_sweeping = orphans.is_some_and(|orphans| self.kill_orphans_of_commands(&orphans));
        self.remove_stale_cgroups();
    }

    /// The children that the shim did not start. Every process that outlives a child is one of
    /// them, or below one.
    fn orphans(&self) -> Option<Vec<Orphan>> {
        let all = children(process::getpid())?.into_iter();
        let orphans = all.filter(|pid| !self.children.contains_key(&pid.as_raw_nonzero().get()));
        let is_leader = |pid: Pid| self.terminals.values().any(|terminal| terminal.is_led_by(pid));
        Some(orphans.filter(|pid| !is_leader(*pid)).map(|pid| (pid, Tag::of(pid))).collect())
    }

    fn conclude(&mut self, child: Child, status: ExitStatus, orphans: Option<&[Orphan]>) {
        for stream in child.streams.iter().filter_map(|id| self.streams.get(id)) {
            stream.drain(&mut self.buffer);
        }
        if let Some(terminal) = child.streams.first().and_then(|id| self.terminals.get_mut(id)) {
            terminal.conclude(&mut self.buffer);
        }
        if status == ExitStatus::Signal(libc::SIGKILL) {
            note_out_of_memory(&child);
        }
        let leftovers = match &child.cgroup {
            Some(cgroup) => Some(!cgroup.remove() && !cgroup.processes().is_empty()),
            None => orphans.and_then(|orphans| has_orphans(child.tag, orphans)),
        };
        if child.kind != Kind::Workload && leftovers != Some(false) {
            process::kill_process_group(child.pid, Signal::KILL).unwrap_or_default();
            child.cgroup.iter().for_each(Cgroup::kill);
        }
        let ended = Ended { status, process: child.process.clone(), leftovers };
        // A write fails if the lease is gone or the disk is full. The driver then reports the
        // status as unknown.
        match child.kind {
            Kind::Workload => drop(child.dir().record_ended(&ended)),
            Kind::Hook => drop(child.dir().record_hook_exit(&ended)),
            Kind::Command | Kind::Failed => {}
        }
        if matches!(child.kind, Kind::Hook | Kind::Command) {
            self.reply(child.client, &Reply::Ended(ended));
        }
        self.stale_cgroups.extend(child.cgroup.into_iter().chain(child.legacy_cgroups));
    }

    /// Kills what finished hooks, verify commands and probes left behind; returns true if there was
    /// anything.
    ///
    /// The children of a killed orphan become orphans in turn, and are killed when it is reaped.
    fn kill_orphans_of_commands(&self, orphans: &[Orphan]) -> bool {
        let is_over = |tag: Tag| {
            tag.role() != Role::Workload && self.children.values().all(|child| child.tag != tag)
        };
        let doomed = orphans.iter().filter(|(_, tag)| tag.is_some_and(is_over));
        doomed.filter(|(pid, _)| process::kill_process(*pid, Signal::KILL).is_ok()).count() > 0
    }

    pub(super) fn remove_stale_cgroups(&mut self) {
        self.stale_cgroups.retain(|cgroup| !cgroup.remove());
    }
}

/// Searches all processes for those that the `ended` children left, by their tags, sessions and mark files.
fn search_orphans(ended: &[(Child, ExitStatus)]) -> Option<Vec<Orphan>> {
    let dir = std::env::current_dir().unwrap_or_default();
    let orphans = live_processes().ok()?.filter_map(|(pid, stat)| {
        let tag = Tag::of(pid);
        let mark_file = MarkFile::of(pid);
        let lease = mark_file.as_deref().and_then(std::path::Path::parent);
        let (origin, _) = ended.iter().find(|(child, _)| {
            let has_file = child.kind == Kind::Workload && lease == Some(&dir.join(&child.lease));
            has_file || tag == Some(child.tag) || stat.session == child.process.pid
        })?;
        Some((pid, Some(origin.tag)))
    });
    Some(orphans.collect())
}

/// Ends the log of a workload that exceeded its memory limit with the cause, since it had no chance
/// to report one.
fn note_out_of_memory(child: &Child) {
    let mut cgroups = child.cgroup.iter().chain(&child.legacy_cgroups);
    if child.kind == Kind::Workload && cgroups.any(Cgroup::ran_out_of_memory) {
        let [_, stderr] = STREAMS;
        let log = open_log(&child.dir().path().join(stderr));
        drop(
            log.and_then(|mut log| {
                writeln!(log, "levelhead: killed, because it ran out of memory")
            }),
        );
    }
}

/// Whether an orphan has `tag`. Unknown if none has, but one has lost its tag and could be
/// anyone's. A search can also miss a process that forks meanwhile, so only adoption proves a no.
fn has_orphans(tag: Tag, orphans: &[Orphan]) -> Option<bool> {
    let any = orphans.iter().any(|(_, found)| *found == Some(tag));
    let is_complete = adopts_orphans() && orphans.iter().all(|(_, found)| found.is_some());
    (any || is_complete).then_some(any)
}

fn status_of(status: WaitStatus) -> ExitStatus {
    let code = status.exit_status().map(ExitStatus::Code);
    code.or_else(|| status.terminating_signal().map(ExitStatus::Signal))
        .unwrap_or(ExitStatus::Unknown)
}
