//! The names of the sidecar files that `SQLite` keeps next to a database.

use std::path::{Path, PathBuf};

/// The suffix of the write-ahead log.
pub(crate) const WAL: &str = "-wal";
/// The suffix of the shared-memory index.
pub(crate) const SHM: &str = "-shm";

/// Appends `suffix` to the file name of `path`.
pub(crate) fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.to_owned().into_os_string();
    name.push(suffix);
    name.into()
}
