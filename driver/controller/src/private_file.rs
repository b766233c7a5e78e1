//! Atomically writes files that only their owner can read.

use std::{io, path::Path};

use checkpoint::local::make_dir;
use executor_util::atomic_file;

/// Creates or replaces the file at `path`. The content is synced before it is renamed into place.
///
/// # Errors
///
/// Fails if the directory or file cannot be written. The old file is then unchanged.
pub fn replace(path: &Path, bytes: &[u8]) -> io::Result<()> {
    make_dir(path.parent().unwrap_or(Path::new("."))).map_err(io::Error::other)?;
    atomic_file::replace(path, bytes, atomic_file::PRIVATE)
}
