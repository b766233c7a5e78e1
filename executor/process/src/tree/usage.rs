//! Adds up the CPU time and memory of each workload's processes, in one pass over `/proc`.
//!
//! It does not use the process table, whose lock a stop needs and which reads more of each process.

use std::{collections::BTreeMap, fs, time::Duration};

use executor_os::{
    identity::{Process, boot_id, processes},
    tag::{Role, Tag},
};
use executor_plugin::{NodeRef, UsageSample};
use rustix::{
    process::Pid,
    time::{ClockId, clock_gettime},
};

use super::cgroup::Cgroup;
use crate::{context::ProcessContext, error::Problem};

/// The unit of the times in `/proc/PID/stat`, which Linux keeps fixed for programs.
const TICK_MS: u64 = 10;
/// Ends a walk through parents that reused ids have turned into a cycle.
const DEPTH_MAX: usize = 256;

/// One process. Times are in ticks.
struct Entry {
    is_zombie: bool,
    parent: i32,
    session: i32,
    /// Includes the children that it has waited for.
    cpu: u64,
    start: u64,
    tag: Option<Tag>,
}

/// The sums of one workload.
struct Totals {
    start: u64,
    cgroup: Option<Cgroup>,
    cpu: u64,
    private_kib: u64,
    /// The most that one process has. The processes of a server usually map the same segments.
    shared_kib: u64,
}

/// One reading for each of `nodes`, or `None` if its main process has exited.
pub(crate) fn usage(
    provider: &ProcessContext,
    nodes: &[NodeRef],
) -> Result<Vec<Option<UsageSample>>, Problem> {
    let table: BTreeMap<_, _> = processes()?.filter_map(|pid| entry(pid.ok()?)).collect();
    let now = Duration::try_from(clock_gettime(ClockId::Boottime)).unwrap_or_default();
    let boot = boot_id()?;
    let (mut by_tag, mut by_pid, mut totals) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
    for (index, node) in nodes.iter().enumerate() {
        let runs = |main: &Process| {
            let found = table.get(&main.pid);
            main.boot == boot && found.is_some_and(|it| it.start == main.start && !it.is_zombie)
        };
        let main = node.workload.as_ref().and_then(Process::from_handle).filter(runs);
        let Some(main) = main else { continue };
        let dir = provider.dir(&node.request.slot, node.request.attempt);
        let tag = Tag::new(&dir.mark(), node.request.attempt.uuid, Role::Workload);
        by_tag.insert(tag, index);
        by_pid.insert(main.pid, index);
        let parent = dir.started().ok().and_then(|started| started?.shim?.cgroups_in);
        let cgroup = parent.map(|parent| Cgroup::new(&parent, dir.name(), tag));
        let empty = Totals { start: main.start, cgroup, cpu: 0, private_kib: 0, shared_kib: 0 };
        totals.insert(index, empty);
    }
    for (pid, process) in &table {
        // Nodes of release 0.1 have no tag, so sessions and parents count too.
        let mut ancestry = std::iter::successors(Some((pid, process)), |(_, child)| {
            table.get_key_value(&child.parent)
        })
        .take(DEPTH_MAX);
        let owner = ancestry.find_map(|(pid, it)| {
            let tagged = it.tag.and_then(|tag| by_tag.get(&tag));
            tagged.or_else(|| by_pid.get(pid)).or_else(|| by_pid.get(&it.session))
        });
        if let Some(totals) = owner.and_then(|index| totals.get_mut(index)) {
            totals.add(*pid, process);
        }
    }
    Ok((0..nodes.len()).map(|index| Some(totals.get(&index)?.sample(now))).collect())
}

impl Totals {
    fn add(&mut self, pid: i32, process: &Entry) {
        let status = fs::read(format!("/proc/{pid}/status")).unwrap_or_default();
        let status = String::from_utf8_lossy(&status);
        let kib = |name| {
            let value = status.lines().find_map(|line| line.strip_prefix(name))?;
            value.split_ascii_whitespace().next()?.parse::<u64>().ok()
        };
        self.cpu += process.cpu;
        self.private_kib += kib("RssAnon:").unwrap_or(0);
        self.shared_kib = self.shared_kib.max(kib("RssShmem:").unwrap_or(0));
    }

    fn sample(&self, since_boot: Duration) -> UsageSample {
        let time = |ticks: u64| Duration::from_millis(ticks.saturating_mul(TICK_MS));
        // A cgroup also counts the orphans that have exited, and counts in finer steps.
        let exact = self.cgroup.as_ref().and_then(Cgroup::cpu_time).filter(|it| !it.is_zero());
        let memory = (self.private_kib + self.shared_kib).saturating_mul(1_024);
        UsageSample::new(exact.unwrap_or_else(|| time(self.cpu)), memory)
            .with_uptime(since_boot.saturating_sub(time(self.start)))
    }
}

/// `None` for a process that is gone or hidden.
fn entry(pid: Pid) -> Option<(i32, Entry)> {
    let id = pid.as_raw_nonzero().get();
    let stat = fs::read(format!("/proc/{id}/stat")).ok()?;
    let stat = String::from_utf8_lossy(&stat);
    // The name is in parentheses and may itself contain them.
    let fields: Vec<_> = stat.rsplit_once(')')?.1.split_ascii_whitespace().collect();
    // Fields are numbered as in proc_pid_stat(5).
    let field = |number: usize| fields.get(number - 3).copied();
    let entry = Entry {
        is_zombie: field(3)? == "Z" && field(20)? == "1",
        parent: field(4)?.parse().ok()?,
        session: field(6)?.parse().ok()?,
        cpu: (14..=17).filter_map(|number| field(number)?.parse::<u64>().ok()).sum(),
        start: field(22)?.parse().ok()?,
        tag: Tag::of(pid),
    };
    Some((id, entry))
}
