//! Passes a socket to another process, with a short label.

use std::{
    io::{self, IoSlice, IoSliceMut},
    mem::MaybeUninit,
    os::fd::{BorrowedFd, OwnedFd},
};

use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer,
    SendAncillaryMessage, SendFlags, recvmsg, sendmsg,
};
use tokio::{io::Interest, net::UnixStream};

/// The longest label.
const LABEL_MAX: usize = 256;

/// Sends `socket`. The kernel delivers it and its label as one message.
pub async fn send_socket(to: &UnixStream, socket: BorrowedFd<'_>, label: &str) -> io::Result<()> {
    let send = || {
        let (mut space, sockets) =
            ([MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))], [socket]);
        let mut control = SendAncillaryBuffer::new(&mut space);
        control.push(SendAncillaryMessage::ScmRights(&sockets));
        Ok(sendmsg(to, &[IoSlice::new(label.as_bytes())], &mut control, SendFlags::NOSIGNAL)?)
    };
    to.async_io(Interest::WRITABLE, send).await.map(drop)
}

/// Receives a socket with its label. `None` once the sender has finished.
pub async fn receive_socket(from: &UnixStream) -> io::Result<Option<(OwnedFd, String)>> {
    let receive = || {
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
        let (mut control, mut label) = (RecvAncillaryBuffer::new(&mut space), [0; LABEL_MAX]);
        let parts = &mut [IoSliceMut::new(&mut label)];
        let length = recvmsg(from, parts, &mut control, RecvFlags::CMSG_CLOEXEC)?.bytes;
        let socket = control.drain().find_map(|message| {
            if let RecvAncillaryMessage::ScmRights(mut sockets) = message {
                sockets.next()
            } else {
                None
            }
        });
        Ok(socket.map(|socket| (socket, String::from_utf8_lossy(&label[..length]).into_owned())))
    };
    from.async_io(Interest::READABLE, receive).await
}
