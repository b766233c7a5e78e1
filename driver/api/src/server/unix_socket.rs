//! Binds and connects to the control socket, even if its path exceeds the kernel's length limit.

use std::{fs, io, os::unix::fs::PermissionsExt as _, path::Path};

use executor_os::sockets::SocketPath;
use tokio::net::{UnixListener, UnixStream};

fn short_path(path: &Path) -> io::Result<SocketPath> {
    let (Some(dir), Some(name)) = (path.parent(), path.file_name()) else {
        return Err(io::Error::new(
            io::ErrorKind::InvalidInput,
            "the socket path has no directory",
        ));
    };
    SocketPath::new(dir, name)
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
    let listener = UnixListener::bind(&short_path)?;
    fs::set_permissions(path, fs::Permissions::from_mode(0o600))?;
    Ok(listener)
}

pub(crate) async fn connect(path: &Path) -> io::Result<UnixStream> {
    let short_path = short_path(path)?;
    UnixStream::connect(&short_path).await
}
