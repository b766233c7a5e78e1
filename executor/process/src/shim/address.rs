//! The sockets of a provider's shims, relative to its directory.
//!
//! A node inherits its cgroup and its restrictions from its shim, and a shim from the driver that
//! started it. So each start of a systemd unit gets a shim of its own, and all other drivers share
//! one. An earlier shim starts nothing more, and exits with its last node.

use std::{
    env, fs,
    path::{Path, PathBuf},
};

/// The socket of the shared shim. Like the others, it remains only if its shim was killed.
pub(super) const SHARED: &str = "shim.sock";
/// The directory of the other sockets.
pub(super) const OF_UNITS: &str = ".shims";
/// The directory of the named pipes, which only the portable back end has.
pub(crate) const PIPES: &str = ".pipes";

/// The socket of the shim through which this process starts nodes.
pub(super) fn own() -> PathBuf {
    let is_id = |id: &String| id.len() == 32 && id.bytes().all(|byte| byte.is_ascii_hexdigit());
    let id = env::var("INVOCATION_ID").ok().filter(is_id);
    id.map_or_else(|| SHARED.into(), |id| Path::new(OF_UNITS).join(id))
}

/// The socket of the shim that starts nodes with a terminal while the one at `own` is too old for that.
pub(super) fn substitute(own: &Path) -> PathBuf {
    Path::new(OF_UNITS).join(own.file_name().unwrap_or_default()).with_extension("tty")
}

/// The sockets that the shims of the provider in `dir` may have.
pub(super) fn all(dir: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    let entries = fs::read_dir(dir.join(OF_UNITS)).into_iter().flatten().flatten();
    entries.map(|entry| Path::new(OF_UNITS).join(entry.file_name())).chain([SHARED.into()])
}

/// The socket that is bound to `address`, whichever way that leads to the provider's directory.
pub(super) fn relative(address: &Path) -> Option<PathBuf> {
    let name = address.file_name()?;
    Some(if name == SHARED { name.into() } else { Path::new(OF_UNITS).join(name) })
}
