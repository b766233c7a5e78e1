//! A snapshot of all processes, with the markers that tie them to a lease.
//!
//! Reading the table takes time in proportion to the number of processes. When a fleet stops, one
//! snapshot therefore serves every caller that asked before it was started.

use std::{
    path::PathBuf,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use executor_os::{
    mark_file::MarkFile,
    table::{Stat, output_files, processes, settled_environment, stat},
    tag::Tag,
};
use executor_util::mutex::locked;
use rustix::process::{Pid, getpid};

use crate::{error::Problem, lease::files::LeaseDir, os::identity::EnvMarkers};

/// How long a snapshot waits in all for processes that are in the middle of `execve`.
const EXECVE_WAIT_MAX: Duration = Duration::from_secs(1);

/// One live process.
#[derive(Debug)]
pub(crate) struct Entry {
    pub(super) pid: Pid,
    pub(super) stat: Stat,
    pub(super) tag: Option<Tag>,
    pub(super) markers: EnvMarkers,
    /// The files of a lease that only its workload has open: the [`MarkFile`], and for nodes of
    /// release 0.1 the logs.
    pub(super) files: Vec<PathBuf>,
}

/// The live processes at one moment, without this one.
#[derive(Debug)]
pub(crate) struct Snapshot {
    started_at: Instant,
    pub(super) entries: Vec<Entry>,
}

/// Caches the last snapshot.
#[derive(Debug, Default)]
pub(crate) struct ProcessTable(Mutex<Option<Arc<Snapshot>>>);

impl ProcessTable {
    /// True if a process names `dir` as its lease, in a snapshot from `moment` or later.
    pub(crate) fn has_process_of(&self, dir: &LeaseDir, moment: Instant) -> Result<bool, Problem> {
        let mark = dir.mark();
        Ok(self.since(moment)?.entries.iter().any(|entry| {
            entry.markers.lease.as_ref() == Some(&mark)
                || entry.files.iter().any(|file| file.starts_with(dir.path()))
        }))
    }

    /// A snapshot that was started at `moment` or later.
    pub(super) fn since(&self, moment: Instant) -> Result<Arc<Snapshot>, Problem> {
        let mut last = locked(&self.0);
        if let Some(known) = last.as_ref().filter(|known| known.started_at >= moment) {
            return Ok(Arc::clone(known));
        }
        let taken = Arc::new(Snapshot::read()?);
        *last = Some(Arc::clone(&taken));
        Ok(taken)
    }
}

impl Snapshot {
    fn read() -> Result<Self, Problem> {
        let started_at = Instant::now();
        let mut entries = Vec::new();
        for pid in processes()? {
            // A process that cannot be inspected (`hidepid`) belongs to another user.
            let stat = match stat(pid) {
                Err(problem) if problem.is_denied() => None,
                stat => stat?,
            };
            let Some(stat) = stat.filter(|stat| !stat.dead && pid != getpid()) else { continue };
            let env = settled_environment(pid, started_at + EXECVE_WAIT_MAX)?;
            let markers = EnvMarkers::of(&env.unwrap_or_default());
            let is_log =
                |path: &PathBuf| path.ends_with("stdout.log") || path.ends_with("stderr.log");
            let files =
                output_files(pid).into_iter().filter(is_log).chain(MarkFile::of(pid)).collect();
            entries.push(Entry { pid, stat, tag: Tag::of(pid), markers, files });
        }
        Ok(Self { started_at, entries })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_snapshot_is_shared_only_with_earlier_callers() {
        let process_table = ProcessTable::default();
        let early = Instant::now();
        let first = process_table.since(early).unwrap();
        assert!(Arc::ptr_eq(&first, &process_table.since(early).unwrap()));
        let later = Instant::now();
        assert!(!Arc::ptr_eq(&first, &process_table.since(later).unwrap()));
    }
}
