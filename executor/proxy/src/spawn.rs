//! Starts the proxy of a service as a process that outlives the driver, and kills one that hangs.

use std::{fs, io, os::unix::net::UnixListener, path::Path, process::Stdio};

use executor_os::identity::{self, Process};
use rustix::process::Signal;

use crate::entry::PROXY;

/// The file that identifies the proxy's process, in the service's directory.
const PROCESS_FILE: &str = "process.json";

/// Starts this executable as a proxy that works in `dir` and takes requests on `control`.
pub(crate) fn spawn_proxy(dir: &Path, control: UnixListener) -> io::Result<()> {
    let spawned = PROXY.spawn(dir, control, Stdio::null())?;
    let record = |process| fs::write(dir.join(PROCESS_FILE), serde_json::to_vec(&process)?);
    // The record is needed only to kill a proxy that hangs, so a full disk does not stop this one.
    if let Err(error) = spawned.process.and_then(record) {
        tracing::debug!(%error, dir = %dir.display(), "cannot record the proxy's process");
    }
    Ok(())
}

/// Kills the proxy that was last started in `dir`, but never a process that has reused its id.
pub(crate) fn kill_proxy(dir: &Path) -> io::Result<()> {
    let process: Process = serde_json::from_slice(&fs::read(dir.join(PROCESS_FILE))?)?;
    let is_this_boot = process.boot == identity::boot_id().map_err(io::Error::other)?;
    let Some(pid) = process.pid().filter(|_| is_this_boot) else { return Ok(()) };
    let Some(held) = executor_os::held::hold(pid, process.start).map_err(io::Error::other)? else {
        return Ok(());
    };
    held.signal(Signal::KILL)
}
