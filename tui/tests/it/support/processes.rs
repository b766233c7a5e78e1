//! Finds a run's processes by the run UUID in their environment.

use std::{collections::BTreeMap, fs};

use executor_os::table;
use rustix::process::{Pid, Signal, kill_process};

/// The pids of process group leaders, by slot.
pub(crate) type PidsBySlot = BTreeMap<String, Vec<i32>>;

struct Process {
    pid: i32,
    slot: String,
    is_leader: bool,
}

/// The run's workloads, each represented by its process group leader.
pub(crate) fn workload_pids(run: &str) -> PidsBySlot {
    let mut pids = PidsBySlot::new();
    for process in processes(run).into_iter().filter(|process| process.is_leader) {
        pids.entry(process.slot).or_default().push(process.pid);
    }
    pids
}

/// Kills every live process of the run by pid.
pub(crate) fn kill_all(run: &str) {
    for process in processes(run) {
        // The process may have exited since it was listed.
        if let Err(error) = kill_process(Pid::from_raw(process.pid).unwrap(), Signal::KILL) {
            eprintln!("{} is gone: {error}", process.pid);
        }
    }
}

fn processes(run: &str) -> Vec<Process> {
    let wanted = format!("LEVELHEAD_RUN={run}");
    table::processes().unwrap().into_iter().filter_map(|pid| process(pid, &wanted)).collect()
}

fn process(pid: Pid, wanted: &str) -> Option<Process> {
    // The process may exit while it is read, and a zombie has no environment.
    let environ = table::environment(pid)?;
    let variables: Vec<&[u8]> = environ.split(|byte| *byte == 0).collect();
    let is_ours = variables.contains(&wanted.as_bytes());
    let verifies = variables.iter().any(|variable| variable.starts_with(b"LEVELHEAD_VERIFY="));
    if !is_ours || verifies {
        return None;
    }
    let slot = variables.iter().find_map(|variable| variable.strip_prefix(b"LEVELHEAD_SLOT="))?;
    let slot = String::from_utf8(slot.to_vec()).ok()?;
    let stat = table::stat(pid).ok()??;
    let pid = pid.as_raw_pid();
    (!stat.dead).then_some(Process { pid, slot, is_leader: stat.group == pid })
}

/// The processes that work in `state`, have a file open there, or name it in a variable. These are the
/// nodes, shims, proxies and drivers of its runs.
pub(crate) fn mentioning(state: &std::path::Path) -> Vec<i32> {
    let mut found = Vec::new();
    for entry in fs::read_dir("/proc").unwrap().flatten() {
        let Ok(pid) = entry.file_name().to_string_lossy().parse() else { continue };
        let open = fs::read_dir(entry.path().join("fd")).into_iter().flatten().flatten();
        let mut links = open.map(|file| file.path()).chain([entry.path().join("cwd")]);
        let variables = fs::read(entry.path().join("environ")).unwrap_or_default();
        if String::from_utf8_lossy(&variables).contains(state.to_str().unwrap())
            || links.any(|link| link.read_link().is_ok_and(|target| target.starts_with(state)))
        {
            found.push(pid);
        }
    }
    found
}
