//! Unix sockets with long paths, passed descriptors, and the options that not every system has.

use std::{
    fs::{self, File},
    io::{self, IoSlice, IoSliceMut},
    mem::MaybeUninit,
    ops::Deref,
    os::{
        fd::{AsFd, AsRawFd as _, BorrowedFd, OwnedFd},
        unix::{fs::symlink, net::SocketAddr},
    },
    path::{Path, PathBuf},
    time::Duration,
};

use rustix::{
    io::{Errno, FdFlags, fcntl_setfd, retry_on_intr},
    net::{
        self, AddressFamily, RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags,
        SendAncillaryBuffer, SendAncillaryMessage, SendFlags, SocketType,
    },
    process::Uid,
};

use crate::{backend::is_posix, files::random_name};

/// The longest path in the address of a socket on macOS. Linux allows four more bytes.
const PATH_LEN_MAX: usize = 103;
/// A program that embeds Levelhead may not ignore SIGPIPE.
const NO_SIGPIPE: SendFlags = SendFlags::from_bits_retain(libc::MSG_NOSIGNAL.cast_unsigned());

/// A path to a socket that fits into its address, however long the path of its directory is. It is
/// valid until this is dropped.
pub struct SocketPath {
    path: PathBuf,
    /// On Linux a long path goes through the open directory.
    _dir: Option<File>,
    /// Elsewhere it goes through a link in `/tmp`, which only its owner can replace.
    link: Option<PathBuf>,
}

impl SocketPath {
    pub fn new(dir: &Path, name: impl AsRef<Path>) -> io::Result<Self> {
        let path = dir.join(&name);
        if path.as_os_str().len() <= PATH_LEN_MAX {
            return Ok(Self { path, _dir: None, link: None });
        }
        if !is_posix() {
            let dir = File::open(dir)?;
            let path = Path::new("/proc/self/fd").join(dir.as_raw_fd().to_string()).join(name);
            return Ok(Self { path, _dir: Some(dir), link: None });
        }
        let link = Path::new("/tmp").join(random_name());
        // A missing `/tmp` must not look like a missing socket.
        symlink(std::path::absolute(dir)?, &link).map_err(|error| {
            io::Error::other(format!("cannot create {}: {error}", link.display()))
        })?;
        Ok(Self { path: link.join(name), _dir: None, link: Some(link) })
    }
}

impl Deref for SocketPath {
    type Target = Path;

    fn deref(&self) -> &Path {
        &self.path
    }
}

/// Only for a reference, because tokio's `bind` and `connect` drop their argument before they use the path.
impl AsRef<Path> for &SocketPath {
    fn as_ref(&self) -> &Path {
        &self.path
    }
}

impl Drop for SocketPath {
    fn drop(&mut self) {
        drop(self.link.as_ref().map(fs::remove_file));
    }
}

/// The address of a socket that has a name and no file, as systemd's may.
pub fn abstract_address(name: &[u8]) -> io::Result<SocketAddr> {
    #[cfg(target_os = "linux")]
    return <SocketAddr as std::os::linux::net::SocketAddrExt>::from_abstract_name(name);
    #[cfg(not(target_os = "linux"))]
    Err(io::ErrorKind::Unsupported.into())
}

/// The user at the other end of a Unix socket.
pub fn peer_user(socket: impl AsFd) -> io::Result<Uid> {
    #[cfg(target_os = "linux")]
    return Ok(net::sockopt::socket_peercred(socket)?.uid);
    #[cfg(target_os = "macos")]
    crate::sys::macos::peer_user(socket.as_fd())
}

/// A stream socket that no other program inherits.
pub(crate) fn stream_socket(family: AddressFamily) -> Result<OwnedFd, Errno> {
    #[cfg(target_os = "linux")]
    if !is_posix() {
        return net::socket_with(family, SocketType::STREAM, net::SocketFlags::CLOEXEC, None);
    }
    let socket = net::socket(family, SocketType::STREAM, None)?;
    fcntl_setfd(&socket, FdFlags::CLOEXEC).map(|()| socket)
}

pub(crate) fn is_listening(fd: BorrowedFd<'_>) -> bool {
    #[cfg(target_os = "linux")]
    if !is_posix() {
        return net::sockopt::socket_acceptconn(fd) == Ok(true);
    }
    net::getpeername(fd) == Err(Errno::NOTCONN)
}

/// Has the kernel end a TCP connection whose peer takes no bytes for `limit`. The portable back end
/// leaves that to the system's own timeouts.
pub fn limit_stall(socket: impl AsFd, limit: Duration) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    if !is_posix() {
        let millis = u32::try_from(limit.as_millis()).unwrap_or(u32::MAX);
        net::sockopt::set_tcp_user_timeout(socket, millis)?;
    }
    Ok(())
}

/// Writes to a socket, without SIGPIPE if it is closed.
pub fn send(socket: impl AsFd, bytes: &[u8]) -> Result<usize, Errno> {
    net::send(socket, bytes, NO_SIGPIPE)
}

/// Sends a descriptor and `bytes` as one message.
pub fn send_descriptor(socket: impl AsFd, fd: BorrowedFd<'_>, bytes: &[u8]) -> io::Result<()> {
    let fds = [fd];
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut control = SendAncillaryBuffer::new(&mut space);
    control.push(SendAncillaryMessage::ScmRights(&fds));
    net::sendmsg(socket, &[IoSlice::new(bytes)], &mut control, NO_SIGPIPE)?;
    Ok(())
}

/// Receives a descriptor, and the number of bytes that came with it. `None` if none came.
pub fn receive_descriptor(
    socket: impl AsFd,
    bytes: &mut [u8],
) -> io::Result<Option<(OwnedFd, usize)>> {
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut control = RecvAncillaryBuffer::new(&mut space);
    let parts = &mut [IoSliceMut::new(bytes)];
    let received = retry_on_intr(|| net::recvmsg(&socket, parts, &mut control, receive_flags()))?;
    let Some(RecvAncillaryMessage::ScmRights(mut fds)) = control.drain().next() else {
        return Ok(None);
    };
    let Some(fd) = fds.next() else { return Ok(None) };
    if is_posix() {
        fcntl_setfd(&fd, FdFlags::CLOEXEC)?;
    }
    Ok(Some((fd, received.bytes)))
}

fn receive_flags() -> RecvFlags {
    #[cfg(target_os = "linux")]
    if !is_posix() {
        return RecvFlags::CMSG_CLOEXEC;
    }
    RecvFlags::empty()
}

#[cfg(test)]
mod tests {
    use std::os::unix::net::{UnixListener, UnixStream};

    use super::*;

    #[test]
    fn socket_in_a_deep_directory_passes_a_descriptor() {
        let root = tempfile::tempdir().unwrap();
        let dir = root.path().join("d".repeat(200));
        fs::create_dir(&dir).unwrap();
        let listener = UnixListener::bind(&SocketPath::new(&dir, "s").unwrap()).unwrap();
        assert!(dir.join("s").exists());
        let client = UnixStream::connect(&SocketPath::new(&dir, "s").unwrap()).unwrap();
        let (server, _) = listener.accept().unwrap();
        assert_eq!(peer_user(&server).unwrap(), rustix::process::geteuid());
        send_descriptor(&client, listener.as_fd(), b"hi").unwrap();
        let (passed, len) = receive_descriptor(&server, &mut [0; 8]).unwrap().unwrap();
        assert_eq!(len, 2);
        assert!(is_listening(passed.as_fd()) && !is_listening(client.as_fd()));
        assert_eq!(rustix::io::fcntl_getfd(&passed), Ok(FdFlags::CLOEXEC));
    }
}
