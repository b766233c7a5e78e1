//! Facts about this machine, and the places that only Linux has.

use std::path::{Path, PathBuf};

pub fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}

/// A directory whose files are kept in memory. It may not exist.
pub fn memory_dir() -> &'static Path {
    Path::new("/dev/shm")
}

/// The directory that systemd keeps for this user, if it does.
pub fn user_runtime_dir() -> Option<PathBuf> {
    let dir = PathBuf::from(format!("/run/user/{}", rustix::process::geteuid().as_raw()));
    dir.is_dir().then_some(dir)
}

pub fn has_selinux() -> bool {
    Path::new("/sys/fs/selinux/enforce").exists()
}
