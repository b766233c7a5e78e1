//! The pipe between a process and its log file.

use std::{
    cell::RefCell,
    fs::File,
    io::{self, Read as _},
    os::{
        fd::{AsFd, BorrowedFd},
        unix::fs::MetadataExt as _,
    },
    path::{Path, PathBuf},
};

use executor_os::pipes::{self, End};
use executor_output::{Stamper, append};

use super::address::PIPES;

/// The read end of an output pipe.
pub(crate) struct Stream {
    pipe: End,
    log: PathBuf,
    max_bytes: u64,
    times: RefCell<Stamper>,
}

/// Makes a pipe. Returns the shim's end, and that of the process.
pub(super) fn pipe() -> io::Result<(End, File)> {
    pipes::lasting(Path::new(PIPES))
}

impl Stream {
    pub(super) fn new(pipe: End, log: PathBuf, max_bytes: u64) -> Self {
        Self { pipe, log, max_bytes, times: RefCell::default() }
    }

    pub(super) fn inode(&self) -> io::Result<u64> {
        Ok(self.pipe.file.metadata()?.ino())
    }

    /// Copies one buffer of output to the log. Returns how much that was, or `None` once every
    /// writer is gone.
    pub(super) fn copy(&self, buffer: &mut [u8]) -> Option<usize> {
        match (&self.pipe.file).read(buffer) {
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
        let waiting = rustix::io::ioctl_fionread(&self.pipe.file).unwrap_or(0);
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
        self.pipe.file.as_fd()
    }
}
