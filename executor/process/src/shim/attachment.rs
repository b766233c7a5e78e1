//! Both ends of a connection to a workload's terminal.
//!
//! The shim answers `Attach` with the terminal's master and the length of the recent output. That
//! output follows, and then all that is new, until the workload exits. The other end writes input
//! and sizes to the master itself, so a workload that does not read never blocks the shim.

use std::{
    collections::VecDeque,
    io::{self, BufRead as _, BufReader, IoSlice, IoSliceMut, Read as _},
    mem::MaybeUninit,
    os::{
        fd::{AsRawFd as _, BorrowedFd, OwnedFd},
        unix::net::UnixStream,
    },
    path::Path,
};

use rustix::{
    io::{Errno, retry_on_intr},
    net::{
        self, RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer,
        SendAncillaryMessage, SendFlags,
    },
};

use super::{
    address,
    client::REPLY_TIMEOUT,
    protocol::{Request, send},
};

/// The bytes of earlier output that a terminal keeps.
pub(crate) const RECENT_MAX: usize = 8 * 1024;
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
    pub(crate) fn open(dir: &Path, socket: &Path, pid: i32) -> io::Result<Self> {
        let dir = executor_plugin::lock_file::open_dir(dir)?;
        let mut output = UnixStream::connect(address::through(dir.as_raw_fd(), socket))?;
        output.set_read_timeout(Some(REPLY_TIMEOUT))?;
        // Nothing follows the greeting before a request, so the buffer takes no more than that.
        BufReader::new(&output).skip_until(b'\n')?;
        send(&output, &Request::Attach { pid })?;
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
        let mut control = RecvAncillaryBuffer::new(&mut space);
        let mut length = [0; 2];
        let data = &mut [IoSliceMut::new(&mut length)];
        retry_on_intr(|| net::recvmsg(&output, data, &mut control, RecvFlags::CMSG_CLOEXEC))?;
        let Some(RecvAncillaryMessage::ScmRights(mut fds)) = control.drain().next() else {
            return Err(io::ErrorKind::NotFound.into());
        };
        let master = fds.next().ok_or(io::ErrorKind::InvalidData)?;
        let mut recent = vec![0; u16::from_be_bytes(length).into()];
        output.read_exact(&mut recent)?;
        Ok(Self { master, recent, output })
    }
}

/// The shim's end.
pub(super) struct Viewer {
    socket: UnixStream,
    backlog: VecDeque<u8>,
}

impl Viewer {
    pub(super) fn greet(
        socket: UnixStream,
        master: BorrowedFd<'_>,
        recent: &VecDeque<u8>,
    ) -> io::Result<Self> {
        let fds = [master];
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
        let mut control = SendAncillaryBuffer::new(&mut space);
        control.push(SendAncillaryMessage::ScmRights(&fds));
        let length = u16::try_from(recent.len()).map_err(io::Error::other)?.to_be_bytes();
        net::sendmsg(&socket, &[IoSlice::new(&length)], &mut control, SendFlags::NOSIGNAL)?;
        Ok(Self { socket, backlog: recent.clone() })
    }

    /// Queues `bytes`, and sends what the socket takes. Returns false if the other end is gone.
    pub(super) fn show(&mut self, bytes: &[u8]) -> bool {
        keep_last(&mut self.backlog, bytes, BACKLOG_MAX);
        loop {
            // A closed connection also fails when there is nothing to send.
            match net::send(&self.socket, self.backlog.as_slices().0, SendFlags::NOSIGNAL) {
                Ok(sent) => drop(self.backlog.drain(..sent)),
                Err(error) => return error == Errno::AGAIN,
            }
            if self.backlog.is_empty() {
                return true;
            }
        }
    }
}

/// Appends `bytes`, and drops the oldest beyond `max`.
pub(super) fn keep_last(queue: &mut VecDeque<u8>, bytes: &[u8], max: usize) {
    let (_, bytes) = bytes.split_at(bytes.len().saturating_sub(max));
    queue.drain(..(queue.len() + bytes.len()).saturating_sub(max));
    queue.extend(bytes);
}
