//! Atomically writes files that only their owner can read.

use std::{
    fs::{self, OpenOptions},
    io::{self, Write as _},
    os::unix::fs::OpenOptionsExt as _,
    path::Path,
};

use checkpoint::local::make_dir;

/// Creates or replaces the file at `path`. The content is synced before it is renamed into place.
///
/// # Errors
///
/// Fails if the directory or file cannot be written. The old file is then unchanged.
pub fn replace(path: &Path, bytes: &[u8]) -> io::Result<()> {
    replace_here(path, bytes)?;
    executor_plugin::mirror::written(path, bytes)
}

/// Like [`replace`], but does not tell the run's other machines.
pub fn replace_here(path: &Path, bytes: &[u8]) -> io::Result<()> {
    make_dir(path.parent().unwrap_or(Path::new("."))).map_err(io::Error::other)?;
    let new = path.with_extension("new");
    // Remove any temporary file left by an interrupted write.
    drop(fs::remove_file(&new));
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&new)?;
    file.write_all(bytes)?;
    file.sync_all()?;
    fs::rename(&new, path)
}
