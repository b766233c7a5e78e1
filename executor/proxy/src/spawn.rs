//! Starts the proxy of a service as a process that outlives the driver, and kills one that hangs.

use std::{
    fs, io,
    os::{
        fd::OwnedFd,
        unix::{net::UnixListener, process::CommandExt as _},
    },
    path::Path,
    process::{Command, Stdio},
    thread,
};

use executor_os::{
    identity::{self, Process},
    sys,
};
use rustix::process::{Pid, Signal, pidfd_send_signal};

use crate::{entry::can_reexecute, protocol::NAME};

/// The file that identifies the proxy's process, in the service's directory.
const PROCESS_FILE: &str = "process.json";

/// Starts this executable as a proxy that works in `dir` and takes requests on `control`.
pub(crate) fn spawn_proxy(dir: &Path, control: UnixListener) -> io::Result<()> {
    if !can_reexecute() {
        return Err(io::Error::other(
            "a shared library cannot run services; link it into the program",
        ));
    }
    let mut command = Command::new("/proc/self/exe");
    command.arg0(NAME).arg(dir).current_dir(dir).env_clear().env(sys::SHIM_VAR, sys::PROXY_MODE);
    command.envs(std::env::vars_os().filter(|(name, _)| name == "LD_LIBRARY_PATH"));
    command.stdin(OwnedFd::from(control)).stdout(Stdio::null()).stderr(Stdio::null());
    let mut child = command.spawn()?;
    let process = identity::identify(Pid::from_child(&child)).map_err(io::Error::other);
    thread::Builder::new().name("proxy-reaper".to_owned()).spawn(move || child.wait())?;
    // The record is needed only to kill a proxy that hangs, so a full disk does not stop this one.
    drop(process.and_then(|it| fs::write(dir.join(PROCESS_FILE), serde_json::to_vec(&it)?)));
    Ok(())
}

/// Kills the proxy that was last started in `dir`, but never a process that has reused its id.
pub(crate) fn kill_proxy(dir: &Path) -> io::Result<()> {
    let process: Process = serde_json::from_slice(&fs::read(dir.join(PROCESS_FILE))?)?;
    let is_this_boot = process.boot == identity::boot_id().map_err(io::Error::other)?;
    let Some(pid) = process.pid().filter(|_| is_this_boot) else { return Ok(()) };
    let Some(held) = identity::hold(pid, process.start).map_err(io::Error::other)? else {
        return Ok(());
    };
    Ok(pidfd_send_signal(held, Signal::KILL)?)
}
