//! Opens a channel on a pair of pipes or sockets.
//!
//! Tokio's own standard streams would pass every byte through another thread, and search it for
//! line ends.

use std::{io, os::fd::AsFd};

use tokio::{
    io::{AsyncWriteExt as _, BufReader},
    net::unix::pipe,
};

use super::{frame, peer::CHUNK};

/// The two directions of a channel, for [`Peer::run`](super::peer::Peer::run).
pub type Pipes = (BufReader<pipe::Receiver>, pipe::Sender);

/// Opens the side that answers calls, and sends its greeting.
pub async fn accept(from: impl AsFd, to: impl AsFd) -> io::Result<Pipes> {
    let (from, mut to) = register(from, to)?;
    to.write_all(frame::greeting().as_bytes()).await?;
    Ok((from, to))
}

/// Opens the side that makes calls, and waits for the greeting.
pub async fn connect(from: impl AsFd, to: impl AsFd) -> io::Result<Pipes> {
    let (mut from, to) = register(from, to)?;
    frame::expect_greeting(&mut from).await?;
    Ok((from, to))
}

/// Gives copies of both descriptors to the reactor.
fn register(from: impl AsFd, to: impl AsFd) -> io::Result<Pipes> {
    rustix::io::ioctl_fionbio(&from, true)?;
    rustix::io::ioctl_fionbio(&to, true)?;
    let from = pipe::Receiver::from_owned_fd_unchecked(from.as_fd().try_clone_to_owned()?)?;
    let to = pipe::Sender::from_owned_fd_unchecked(to.as_fd().try_clone_to_owned()?)?;
    Ok((BufReader::with_capacity(2 * CHUNK, from), to))
}
