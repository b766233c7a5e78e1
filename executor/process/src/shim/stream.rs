//! The pipe between a process and its log file.

use std::{
    cell::RefCell,
    fs::{File, Permissions},
    io::{self, Read as _},
    os::{
        fd::{AsFd, AsRawFd as _, BorrowedFd},
        unix::fs::{MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _},
    },
    path::{Path, PathBuf},
};

use executor_plugin::output::{Stamper, append};
use rustix::pipe::{PipeFlags, pipe_with};

/// The read end of an output pipe.
pub(crate) struct Stream {
    pipe: File,
    log: PathBuf,
    max_bytes: u64,
    times: RefCell<Stamper>,
}

/// Makes a pipe. Returns its non-blocking read end, and an end for the process that is open for
/// reading and writing.
///
/// The process therefore never gets SIGPIPE if the shim is killed, and never reads end of file.
pub(super) fn pipe() -> io::Result<(File, File)> {
    let (read, _write) = pipe_with(PipeFlags::CLOEXEC | PipeFlags::NONBLOCK)?;
    let both = File::options()
        .read(true)
        .write(true)
        .open(format!("/proc/self/fd/{}", read.as_raw_fd()))?;
    // A process that dropped its privileges must be able to open `/dev/stderr`. Others have no path
    // to the pipe.
    both.set_permissions(Permissions::from_mode(0o666))?;
    Ok((read.into(), both))
}

impl Stream {
    pub(super) fn new(pipe: File, log: PathBuf, max_bytes: u64) -> Self {
        Self { pipe, log, max_bytes, times: RefCell::default() }
    }

    /// Opens the pipe behind a `/proc/PID/fd` entry.
    pub(super) fn reopen(entry: &Path, log: PathBuf, max_bytes: u64) -> io::Result<Self> {
        let pipe = File::options().read(true).custom_flags(libc::O_NONBLOCK).open(entry)?;
        Ok(Self::new(pipe, log, max_bytes))
    }

    pub(super) fn inode(&self) -> io::Result<u64> {
        Ok(self.pipe.metadata()?.ino())
    }

    /// Copies one buffer of output to the log. Returns how much that was, or `None` once every
    /// writer is gone.
    pub(super) fn copy(&self, buffer: &mut [u8]) -> Option<usize> {
        match (&self.pipe).read(buffer) {
            Ok(0) => None,
            Ok(len) => {
                // Output is dropped if the disk is full or the lease is gone: the node must not
                // block on it.
                drop(append(
                    &self.log,
                    buffer.get(..len)?,
                    self.max_bytes,
                    &mut self.times.borrow_mut(),
                ));
                Some(len)
            }
            Err(error) => (error.kind() == io::ErrorKind::WouldBlock).then_some(0),
        }
    }

    /// Copies everything that is in the pipe now.
    pub(super) fn drain(&self, buffer: &mut [u8]) {
        let waiting = rustix::io::ioctl_fionread(&self.pipe).unwrap_or(0);
        let mut left = usize::try_from(waiting).unwrap_or(0);
        while left > 0
            && let Some(len @ 1..) = self.copy(buffer)
        {
            left = left.saturating_sub(len);
        }
    }
}

impl AsFd for Stream {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.pipe.as_fd()
    }
}
