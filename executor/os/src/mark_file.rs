//! An open file that the descendants of a workload inherit, with the portable back end.
//!
//! A daemon such as Redis leaves its session and overwrites its environment, and so loses its tag. It
//! keeps the descriptors that it does not know. The file always has the same one, so a search examines
//! only one for each process.

use std::{
    cell::RefCell,
    fs::File,
    io,
    os::{
        fd::{AsFd, OwnedFd},
        unix::fs::OpenOptionsExt as _,
    },
    path::{Path, PathBuf},
};

use rustix::process::Pid;

use crate::{backend::is_posix, table::written_at};

/// Above those that scripts use, and below every limit on open files.
const DESCRIPTOR: i32 = 99;
pub const NAME: &str = "workload.mark";

/// Keeps the descriptor free in a process that starts workloads.
pub struct MarkFile(RefCell<OwnedFd>);

impl MarkFile {
    /// Must be called while few files are open. `None` with the Linux back end.
    pub fn reserve(placeholder: impl AsFd) -> io::Result<Option<Self>> {
        if !is_posix() {
            return Ok(None);
        }
        Ok(Some(Self(rustix::io::fcntl_dupfd_cloexec(placeholder, DESCRIPTOR)?.into())))
    }

    /// Opens the file of `dir` in a forked child, for the program that it executes.
    pub fn open_in(&self, dir: &Path) -> io::Result<()> {
        let mut options = File::options();
        options.append(true).create(true).mode(0o600).custom_flags(libc::O_NOFOLLOW);
        Ok(rustix::io::dup2(options.open(dir.join(NAME))?, &mut self.0.borrow_mut())?)
    }

    /// The path of the file that a process has inherited, if any.
    pub fn of(pid: Pid) -> Option<PathBuf> {
        if !is_posix() {
            return None;
        }
        written_at(pid, DESCRIPTOR).filter(|path| path.ends_with(NAME))
    }
}
