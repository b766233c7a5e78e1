//! Reconnects a new shim to the output of the workloads whose shim was killed.
//!
//! They are not its children, so it cannot record their exit statuses.

use std::{io::Write as _, path::Path};

use executor_os::{pipes, ports::hold_for_node, table::stat};
use executor_output::open_log;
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
        pipes::remove_unused(Path::new(address::PIPES));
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
        let parent = Pid::from_raw(stat(main).ok()??.parent)?;
        let mut ports = Some(hold_for_node(&owner.ports.values().copied().collect::<Vec<_>>()));
        for (name, inode) in STREAMS.into_iter().zip(facts.pipes) {
            let Some(pipe) = pipes::reopen(Path::new(address::PIPES), inode, main, parent) else {
                continue;
            };
            let stream = Stream::new(pipe, dir.file(name), facts.log_max_bytes);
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
