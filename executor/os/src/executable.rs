//! The file and the name of this program.

use std::{
    ffi::OsStr,
    fs, io,
    os::unix::{ffi::OsStrExt as _, fs::MetadataExt as _},
    path::{Path, PathBuf},
    sync::OnceLock,
};

use crate::backend::is_posix;

/// The path from which this program was started. After an upgrade it names the new binary.
///
/// The kernel's answer follows the running file: it changes when that is renamed, and gains
/// ` (deleted)` when it is replaced. The first answer is therefore cached, and the dispatcher asks
/// for it at startup.
pub fn path() -> io::Result<&'static Path> {
    // tidy: reads a link in /proc
    static PATH: OnceLock<PathBuf> = OnceLock::new();
    if let Some(path) = PATH.get() {
        return Ok(path);
    }
    let path = std::env::current_exe()?;
    // macOS answers with the path that was executed, which may be a link.
    let path = path.canonicalize().unwrap_or_else(|_replaced| {
        let bytes = path.as_os_str().as_bytes();
        OsStr::from_bytes(bytes.strip_suffix(b" (deleted)").unwrap_or(bytes)).into()
    });
    Ok(PATH.get_or_init(|| path))
}

/// A path by which this process can read or execute its own program.
///
/// On Linux that is the running version, even if its file was replaced or deleted. The portable back
/// end has only [`path`].
pub fn running() -> &'static Path {
    // An unknown path is empty, so that its use reports a missing file.
    if is_posix() { path().unwrap_or(Path::new("")) } else { Path::new("/proc/self/exe") }
}

/// A path by which another local process can execute this program. On Linux there is one even if an
/// upgrade removed its old directory.
pub fn local_path() -> io::Result<PathBuf> {
    let path = path()?;
    let running = || format!("/proc/{}/exe", std::process::id()).into();
    Ok(if is_posix() || path.exists() { path.to_owned() } else { running() })
}

/// The device and inode of this program, as of the first call.
pub fn file_id() -> io::Result<(u64, u64)> {
    static ID: OnceLock<(u64, u64)> = OnceLock::new();
    if let Some(id) = ID.get() {
        return Ok(*id);
    }
    let file = fs::metadata(running())?;
    Ok(*ID.get_or_init(|| (file.dev(), file.ino())))
}

/// The name that [`set_name`] changes. Empty if there is none.
pub fn name() -> String {
    if is_posix() {
        return String::new();
    }
    fs::read_to_string("/proc/self/comm").unwrap_or_default()
}

/// Names this process in listings. With the portable back end, only its command line has the name.
pub fn set_name(name: &str) {
    if !is_posix() {
        drop(fs::write("/proc/self/comm", name));
    }
}
