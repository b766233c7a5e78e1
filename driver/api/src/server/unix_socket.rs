//! Binds and connects to the control socket, even if its path exceeds the kernel's length limit.

use std::{
    fs, io,
    os::{
        fd::{AsRawFd as _, OwnedFd},
        unix::fs::PermissionsExt as _,
    },
    path::{Path, PathBuf},
};

use rustix::fs::{Mode, OFlags};
use tokio::net::{UnixListener, UnixStream};

/// The maximum length of a Unix socket path, without the terminating NUL.
const PATH_LEN_MAX: usize = 107;

/// A short enough path to a socket. A long one goes through `/proc/self/fd`, so this keeps the
/// directory open.
struct ShortPath {
    path: PathBuf,
    _dir: Option<OwnedFd>,
}

fn short_path(path: &Path) -> io::Result<ShortPath> {
    let (Some(dir), Some(name)) = (path.parent(), path.file_name()) else {
        return Err(io::Error::new(
            io::ErrorKind::InvalidInput,
            "the socket path has no directory",
        ));
    };
    if path.as_os_str().len() <= PATH_LEN_MAX {
        return Ok(ShortPath { path: path.to_owned(), _dir: None });
    }
    let dir = rustix::fs::open(dir, OFlags::DIRECTORY | OFlags::CLOEXEC, Mode::empty())?;
    let short = PathBuf::from(format!("/proc/self/fd/{}", dir.as_raw_fd())).join(name);
    Ok(ShortPath { path: short, _dir: Some(dir) })
}

/// Binds an owner-only socket, replacing one left by a dead driver. The caller must hold the run's
/// lock.
pub(crate) fn listen(path: &Path) -> io::Result<UnixListener> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        Ok(()) | Err(_) => {}
    }
    let short_path = short_path(path)?;
    // The directory has mode 0700, so other users cannot connect before the mode is set.
    let listener = UnixListener::bind(&short_path.path)?;
    fs::set_permissions(path, fs::Permissions::from_mode(0o600))?;
    Ok(listener)
}

pub(crate) async fn connect(path: &Path) -> io::Result<UnixStream> {
    let short_path = short_path(path)?;
    UnixStream::connect(&short_path.path).await
}
