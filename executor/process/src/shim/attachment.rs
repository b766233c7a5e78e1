//! Both ends of a connection to a workload's terminal.
//!
//! The shim answers `Attach` with the terminal's master and the length of the recent output. That
//! output follows, and then all that is new, until the workload exits. The other end writes input
//! and sizes to the master itself, so a workload that does not read never blocks the shim.

use std::{
    collections::VecDeque,
    io::{self, BufRead as _, BufReader, Read as _},
    os::{
        fd::{BorrowedFd, OwnedFd},
        unix::net::UnixStream,
    },
    path::Path,
};

use executor_logs::terminal::keep_last;
use executor_os::sockets::{self, SocketPath};
use rustix::io::Errno;

use super::{
    client::REPLY_TIMEOUT,
    protocol::{Request, send},
};

/// The most output that waits for a slow viewer. It then misses the oldest, and the workload goes on.
const BACKLOG_MAX: usize = 1 << 20;

/// The driver's end.
pub(crate) struct Attachment {
    /// Does not block. Only the shim may read it.
    pub(crate) master: OwnedFd,
    pub(crate) recent: Vec<u8>,
    pub(crate) output: UnixStream,
}

impl Attachment {
    /// Connects to the workload `pid`, whose shim has `socket` in the provider's directory `dir`.
    pub(crate) fn open(dir: &Path, socket: &Path, pid: i32, is_piped: bool) -> io::Result<Self> {
        let mut output = UnixStream::connect(&SocketPath::new(dir, socket)?)?;
        output.set_read_timeout(Some(REPLY_TIMEOUT))?;
        // Nothing follows the greeting before a request, so the buffer takes no more than that.
        BufReader::new(&output).skip_until(b'\n')?;
        send(&output, &Request::Attach { pid, is_piped })?;
        let mut length = [0; 2];
        let (master, _) =
            sockets::receive_descriptor(&output, &mut length)?.ok_or(io::ErrorKind::NotFound)?;
        let mut recent = vec![0; u16::from_be_bytes(length).into()];
        output.read_exact(&mut recent)?;
        Ok(Self { master, recent, output })
    }
}

/// The shim's end.
pub(super) struct Viewer {
    socket: UnixStream,
    backlog: VecDeque<u8>,
    pub(super) is_piped: bool,
}

impl Viewer {
    pub(super) fn greet(
        socket: UnixStream,
        master: BorrowedFd<'_>,
        recent: &VecDeque<u8>,
        is_piped: bool,
    ) -> io::Result<Self> {
        let length = u16::try_from(recent.len()).map_err(io::Error::other)?.to_be_bytes();
        sockets::send_descriptor(&socket, master, &length)?;
        Ok(Self { socket, backlog: recent.clone(), is_piped })
    }

    pub(super) fn has_backlog(&self) -> bool {
        !self.backlog.is_empty()
    }

    /// Queues `bytes`, and sends what the socket takes. Returns false if the other end is gone.
    pub(super) fn show(&mut self, bytes: &[u8]) -> bool {
        keep_last(&mut self.backlog, bytes, BACKLOG_MAX);
        loop {
            // A closed connection also fails when there is nothing to send.
            match sockets::send(&self.socket, self.backlog.as_slices().0) {
                Ok(sent) => drop(self.backlog.drain(..sent)),
                Err(error) => return error == Errno::AGAIN,
            }
            if self.backlog.is_empty() {
                return true;
            }
        }
    }
}
