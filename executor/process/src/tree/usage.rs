//! Adds up the CPU time and memory of each workload's processes, in one pass over all processes.
//!
//! It does not use the process table, whose lock a stop needs and which reads more of each process.

use std::{collections::BTreeMap, time::Duration};

use executor_os::{
    cgroup::Cgroup,
    identity::{Process, boot_id},
    table::{self, Stat},
    tag::{Role, Tag},
};
use executor_plugin::{NodeRef, UsageSample};
use reconciler_model::tree::CollectTree as _;
use rustix::process::Pid;

use crate::{context::ProcessContext, error::Problem};

/// Ends a walk through parents that reused ids have turned into a cycle.
const DEPTH_MAX: usize = 256;

/// One process.
struct Entry {
    pid: Pid,
    stat: Stat,
    tag: Option<Tag>,
}

/// The sums of one workload.
struct Totals {
    start: u64,
    cgroup: Option<Cgroup>,
    cpu: Duration,
    private_kib: u64,
    /// The most that one process has. The processes of a server usually map the same segments.
    shared_kib: u64,
}

/// One reading for each of `nodes`, or `None` if its main process has exited.
pub(crate) fn usage(
    provider: &ProcessContext,
    nodes: &[NodeRef],
) -> Result<Vec<Option<UsageSample>>, Problem> {
    let table: BTreeMap<_, _> = table::processes()?.into_iter().filter_map(entry).collect_tree();
    let boot = boot_id()?;
    let (mut by_tag, mut by_pid, mut totals) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
    for (index, node) in nodes.iter().enumerate() {
        let runs = |main: &Process| {
            let found = table.get(&main.pid);
            main.boot == boot
                && found.is_some_and(|found| found.stat.start == main.start && !found.stat.dead)
        };
        let main = node.workload.as_ref().and_then(Process::from_handle).filter(runs);
        let Some(main) = main else { continue };
        let dir = provider.dir(&node.request.slot, node.request.attempt);
        let tag = Tag::new(&dir.mark(), node.request.attempt.uuid, Role::Workload);
        by_tag.insert(tag, index);
        by_pid.insert(main.pid, index);
        let parent = dir.started().ok().and_then(|started| started?.shim?.cgroups_in);
        let cgroup = parent.map(|parent| Cgroup::new(&parent, dir.name(), tag));
        let empty = Totals {
            start: main.start,
            cgroup,
            cpu: Duration::ZERO,
            private_kib: 0,
            shared_kib: 0,
        };
        totals.insert(index, empty);
    }
    for (pid, process) in &table {
        // Nodes of release 0.1 have no tag, so sessions and parents count too.
        let mut ancestry = std::iter::successors(Some((pid, process)), |(_, child)| {
            table.get_key_value(&child.stat.parent)
        })
        .take(DEPTH_MAX);
        let owner = ancestry.find_map(|(pid, ancestor)| {
            let tagged = ancestor.tag.and_then(|tag| by_tag.get(&tag));
            tagged.or_else(|| by_pid.get(pid)).or_else(|| by_pid.get(&ancestor.stat.session))
        });
        if let Some(totals) = owner.and_then(|index| totals.get_mut(index)) {
            totals.add(process.pid);
        }
    }
    Ok((0..nodes.len()).map(|index| Some(totals.get(&index)?.sample())).collect())
}

impl Totals {
    fn add(&mut self, pid: Pid) {
        let memory = table::memory(pid);
        self.cpu += table::cpu_time(pid);
        self.private_kib += memory.private_kib;
        self.shared_kib = self.shared_kib.max(memory.shared_kib);
    }

    fn sample(&self) -> UsageSample {
        // A cgroup also counts the orphans that have exited, and counts in finer steps.
        let exact = self.cgroup.as_ref().and_then(Cgroup::cpu_time).filter(|time| !time.is_zero());
        let memory = (self.private_kib + self.shared_kib).saturating_mul(1_024);
        UsageSample::new(exact.unwrap_or(self.cpu), memory).with_uptime(table::age(self.start))
    }
}

/// `None` for a process that is gone or hidden.
fn entry(pid: Pid) -> Option<(i32, Entry)> {
    let stat = table::stat(pid).ok()??;
    Some((pid.as_raw_pid(), Entry { pid, stat, tag: Tag::of(pid) }))
}
