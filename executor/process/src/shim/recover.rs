//! Reconnects a new shim to the output of the workloads whose shim was killed.
//!
//! They are not its children, so it cannot record their exit statuses.

use std::{
    fs,
    io::Write as _,
    path::{Path, PathBuf},
};

use executor_os::{descendants::descendants, identity::stat, ports::hold_for_node};
use executor_plugin::output::open_log;
use rustix::process::Pid;

use super::{address, server::Server, stream::Stream};
use crate::{
    lease::{
        files::{LeaseDir, Owner, STREAMS, lease_name},
        owners::owners,
    },
    os::identity::{Liveness, liveness},
};

impl Server {
    pub(super) fn recover(&mut self) {
        for owner in owners(Path::new(".")).unwrap_or_default().readable {
            self.recover_lease(&owner);
        }
    }

    fn recover_lease(&mut self, owner: &Owner) -> Option<()> {
        let dir = LeaseDir::new(lease_name(&owner.slot, owner.ordinal).into());
        let started = dir.unconfirmed().or_else(|| dir.started().ok()?)?;
        let Ok(Liveness::Running(_)) = liveness(&started.process, owner.attempt) else {
            return None;
        };
        let (facts, main) = (started.shim?, Pid::from_raw(started.process.pid)?);
        if facts.socket.as_deref().unwrap_or(Path::new(address::SHARED)) != self.socket {
            return None;
        }
        if facts.terminal {
            note_lost_terminal(&dir);
            return None;
        }
        // Its own shim is alive if this is a copy of the state directory. A second reader would
        // steal output.
        let parent = Pid::from_raw(stat(main).ok()??.parent)?;
        if facts.pipes.iter().any(|inode| find_pipe(parent, *inode).is_some()) {
            return None;
        }
        let mut ports = Some(hold_for_node(&owner.ports.values().copied().collect::<Vec<_>>()));
        for (name, inode) in STREAMS.into_iter().zip(facts.pipes) {
            let below = || descendants(main).into_iter().find_map(|pid| find_pipe(pid, inode));
            let Some(entry) = find_pipe(main, inode).or_else(below) else { continue };
            let Ok(stream) = Stream::reopen(&entry, dir.file(name), facts.log_max_bytes) else {
                continue;
            };
            let id = self.register(&stream).ok()?;
            self.streams.insert(id, stream);
            self.ports.extend(ports.take().map(|ports| (id, ports)));
        }
        Some(())
    }
}

/// A terminal ends with its shim. This explains the silence of a workload that survived the SIGHUP.
fn note_lost_terminal(dir: &LeaseDir) {
    let [stdout, _] = STREAMS;
    let note =
        "levelhead: the terminal was lost with levelhead-shim; restart this node to see its output";
    drop(open_log(&dir.file(stdout)).and_then(|mut log| writeln!(log, "{note}")));
}

/// The entry in `/proc` of a descriptor by which `pid` holds the pipe `inode`.
fn find_pipe(pid: Pid, inode: u64) -> Option<PathBuf> {
    let wanted = PathBuf::from(format!("pipe:[{inode}]"));
    let entries = fs::read_dir(format!("/proc/{}/fd", pid.as_raw_nonzero())).ok()?.flatten();
    entries.map(|entry| entry.path()).find(|path| fs::read_link(path).is_ok_and(|to| to == wanted))
}
