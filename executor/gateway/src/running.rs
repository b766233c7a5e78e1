//! Finds the gateway that runs on this machine, by its working directory.

use std::{
    fs, io,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
};

use executor_proxy::relay::gateway_dir;
use executor_util::{atomic_file::if_found, lock_file};
use rustix::process::{Pid, Signal, kill_process};

use crate::entry::GATEWAY;

/// The gateways that use this machine's network, each with its directory.
fn processes() -> impl Iterator<Item = (Pid, PathBuf)> {
    executor_os::table::helpers_named(GATEWAY.name)
}

/// Kills the gateway in `dir`, which does not answer and still has its ports. Returns false once it is gone.
pub(crate) fn kill(dir: &Path) -> io::Result<bool> {
    let dir = dir.canonicalize()?;
    let own = processes().filter(|(_, found)| *found == dir);
    Ok(own.filter(|(pid, _)| kill_process(*pid, Signal::KILL).is_ok()).count() > 0)
}

/// The directory of the gateway below `root`. It is named after the machine. If that has got another name
/// while its gateway was running, the new name becomes a link.
pub(crate) fn directory(root: &Path) -> io::Result<PathBuf> {
    let dir = gateway_dir(root);
    let all = dir.parent().unwrap_or(root);
    let entries = if_found(fs::read_dir(all))?.into_iter().flatten().flatten();
    let mut others = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
    if dir.is_symlink() || others.all(|entry| entry.path() == dir) {
        return Ok(dir);
    }
    let all = all.canonicalize()?;
    let running: Vec<_> =
        processes().map(|(_, found)| found).filter(|found| found.parent() == Some(&all)).collect();
    if running.iter().all(|found| found.file_name() != dir.file_name())
        && let Some(earlier) =
            running.iter().find(|found| found.exists()).and_then(|found| found.file_name())
    {
        let lock = lock_file::open_dir(&all)?;
        lock.lock()?;
        if !dir.is_symlink() {
            // The machine may have had this name once before.
            if_found(fs::rename(&dir, all.join(format!("unused-{}", std::process::id()))))?;
            symlink(earlier, &dir)?;
        }
        lock.unlock()?;
    }
    Ok(dir)
}
