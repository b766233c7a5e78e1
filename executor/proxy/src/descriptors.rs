//! Passes a socket to another process, with a short label.

use std::{
    io::{self},
    os::fd::{BorrowedFd, OwnedFd},
};

use executor_os::sockets::{receive_descriptor, send_descriptor};
use tokio::{io::Interest, net::UnixStream};

/// The longest label.
const LABEL_MAX: usize = 256;

/// Sends `socket`. The kernel delivers it and its label as one message.
pub async fn send_socket(to: &UnixStream, socket: BorrowedFd<'_>, label: &str) -> io::Result<()> {
    to.async_io(Interest::WRITABLE, || send_descriptor(to, socket, label.as_bytes())).await
}

/// Receives a socket with its label. `None` once the sender has finished.
pub async fn receive_socket(from: &UnixStream) -> io::Result<Option<(OwnedFd, String)>> {
    let mut label = [0; LABEL_MAX];
    let received =
        from.async_io(Interest::READABLE, || receive_descriptor(from, &mut label)).await?;
    Ok(received.map(|(socket, len)| (socket, String::from_utf8_lossy(&label[..len]).into_owned())))
}
