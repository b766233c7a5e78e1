//! The path of this program, for nodes that run it (`{levelhead}` and the agent).

use std::{
    ffi::OsStr,
    io,
    os::unix::ffi::OsStrExt as _,
    path::{Path, PathBuf},
    sync::OnceLock,
};

/// The path from which this program was started. After an upgrade it names the new binary.
///
/// The kernel's answer follows the running file: it changes when that is renamed, and gains `
/// (deleted)` when it is replaced. The first answer is therefore cached, and the dispatcher asks
/// for it at startup.
pub fn path() -> io::Result<&'static Path> {
    // tidy: reads a link in /proc
    static PATH: OnceLock<PathBuf> = OnceLock::new();
    if let Some(path) = PATH.get() {
        return Ok(path);
    }
    let path = std::env::current_exe()?;
    let bytes = path.as_os_str().as_bytes();
    let bytes = bytes.strip_suffix(b" (deleted)").filter(|_| !path.exists()).unwrap_or(bytes);
    Ok(PATH.get_or_init(|| OsStr::from_bytes(bytes).into()))
}

/// A path by which a local process can execute this program, even if the upgrade removed its old
/// directory.
pub fn local_path() -> io::Result<PathBuf> {
    let path = path()?;
    let running = || format!("/proc/{}/exe", std::process::id()).into();
    Ok(if path.exists() { path.to_owned() } else { running() })
}
